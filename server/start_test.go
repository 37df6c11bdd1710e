package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// besideEtcd returns the configuration of an empty member whose only peer responds as etcd's peer port does.
func besideEtcd(t *testing.T) (Config, *httptest.Server) {
	etcd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"etcdserver":"3.5.0"}`) }))
	t.Cleanup(etcd.Close)
	cfg := reachable(t, "a")
	cfg.InitialCluster = append(cfg.InitialCluster, InitialMember{"b", urlsOf(t, etcd.URL)})
	return cfg, etcd
}

// With a wrong --data-dir, members would form an empty cluster beside the member that has etcd's data.
func TestBootstrapWaitsBesideEtcd(t *testing.T) {
	cfg, etcd := besideEtcd(t)
	cfg.ListenClientURLs = reachable(t, "").ListenPeerURLs
	address := cfg.ListenClientURLs[0].Host
	opened := make(chan error, 1)
	go func() {
		s, err := Open(t.Context(), cfg, nil)
		if err == nil {
			err = s.Close()
		}
		opened <- err
	}()
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testkit.Timeout}
	statusOf := func(path string) int {
		response, err := web.Get("http://" + address + path)
		if err != nil {
			return 0
		}
		defer response.Body.Close()
		return response.StatusCode
	}
	testkit.Eventually(t, "/livez passes", func() bool { return statusOf("/livez?exclude=serializable_read") == http.StatusOK })
	if got := statusOf("/readyz"); got != http.StatusServiceUnavailable {
		t.Errorf("/readyz: %d", got)
	}
	member := &edge{addr: address}
	brief, cancel := context.WithTimeout(t.Context(), heldFor)
	defer cancel()
	if _, err := pb.NewMaintenanceClient(member.dial(t)).Status(brief, &pb.StatusRequest{}); status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("the handshake of an ordinary client was not held: %v", err)
	}
	_, err := pb.NewMaintenanceClient(member.dialEarly(t)).Status(testContext(t), &pb.StatusRequest{})
	if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "is preparing its data directory") {
		t.Errorf("a gRPC call ended with %v", err)
	}
	if files := contentsOf(t, cfg.DataDir); len(files) > 1 {
		t.Errorf("the waiting member has created %v", files)
	}
	etcd.Close()
	testkit.Must(t, <-opened)
}

// contentsOf describes each file and directory below dir, with its time of change.
func contentsOf(t *testing.T, dir string) map[string]string {
	found := map[string]string{}
	err := filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
		if err == nil {
			found[name] = fmt.Sprint(info.Size(), info.ModTime())
		}
		return err
	})
	if !errors.Is(err, fs.ErrNotExist) {
		testkit.Must(t, err)
	}
	return found
}

// expectDryRun checks the action and the problems of a dry run, and that it leaves the data directory as it was.
func expectDryRun(t *testing.T, cfg Config, action string, problems ...string) {
	t.Helper()
	before := contentsOf(t, cfg.DataDir)
	expectReport(t, DryRun(t.Context(), cfg), action, problems...)
	if after := contentsOf(t, cfg.DataDir); !maps.Equal(before, after) {
		t.Errorf("the dry run changed the data directory from %v to %v", before, after)
	}
}

func expectReport(t *testing.T, r StartReport, action string, problems ...string) {
	t.Helper()
	if !strings.HasPrefix(r.Action, action) || len(r.Problems) != len(problems) {
		t.Fatalf("the report is %q with %q, want %q with %q", r.Action, r.Problems, action, problems)
	}
	for i, want := range problems {
		if !strings.Contains(r.Problems[i].Error(), want) {
			t.Errorf("problem %d is %q, want %q", i, r.Problems[i], want)
		}
	}
}

func TestDryRunOfABootstrap(t *testing.T) {
	cfg := reachable(t, "a")
	cfg.DataDir = filepath.Join(cfg.DataDir, "not", "yet")
	cfg.ListenClientURLs, cfg.ClientTLS.Auto = urlsOf(t, "https://127.0.0.1:0"), true
	expectDryRun(t, cfg, "bootstrap a new, EMPTY cluster with 1 member")

	beside, _ := besideEtcd(t)
	expectDryRun(t, beside, "wait", "still runs etcd")
}

func TestDryRunWithoutTmp(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /dev/shm")
	}
	cfg := reachable(t, "a")
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	expectDryRun(t, cfg, "bootstrap")
}

func TestDryRunReportsAllProblems(t *testing.T) {
	cfg := reachable(t, "a")
	taken, err := net.Listen("tcp", cfg.ListenPeerURLs[0].Host)
	testkit.Must(t, err)
	defer taken.Close()
	missing := filepath.Join(t.TempDir(), "missing", "file")
	cfg.AuditLog, cfg.AuthToken = missing, "jwt,sign-method=RS256,priv-key="+missing
	cfg.ListenClientURLs, cfg.ClientTLS = urlsOf(t, "https://127.0.0.1:0"), TLS{CertFile: missing, KeyFile: missing}
	cfg.Observer = true
	testkit.Must(t, os.MkdirAll(filepath.Join(cfg.DataDir, "a", "member", "snap"), 0o700))
	expectDryRun(t, cfg, "refuse", "auth-token", "audit-log", missing, "observer applies only", "contains data directories", "address already in use")
}

func TestDryRunBesideARunningCluster(t *testing.T) {
	configs := founders(t, 3)
	for i := range configs {
		configs[i].InitialClusterState, configs[i].Replace = ClusterStateNew, false
	}
	members := runAll(t, configs)
	for i, m := range members {
		configs[i] = m.cfg
	}
	expectReport(t, DryRun(t.Context(), configs[0]), "restart member") // its ports are taken, by itself
	if r := DryRun(t.Context(), configs[0]); !strings.Contains(fmt.Sprint(r.Facts), "state file were not checked") {
		t.Errorf("the report does not say what it has skipped: %+v", r)
	}
	swapped := configs[0]
	swapped.DataDir = configs[1].DataDir
	expectReport(t, DryRun(t.Context(), swapped), "refuse", "is in use by the running member")

	joiner := reachable(t, "d")
	joiner.Join = configs[0].ListenPeerURLs
	expectDryRun(t, joiner, fmt.Sprintf("join cluster %x", members[0].start.Cluster))
	joiner.Join = []url.URL{reachable(t, "").ListenPeerURLs[0]}
	expectDryRun(t, joiner, "join", "connection refused")

	stopped, forced := configs[2], configs[2]
	forced.ForceNewCluster = true
	expectReport(t, DryRun(t.Context(), forced), "force a new single-member cluster", "Stop it")
	mustStop(t, members[2])
	expectDryRun(t, stopped, "restart member")
	expectDryRun(t, forced, "force a new single-member cluster", "voters are running")
	stopped.DataDir = t.TempDir()
	expectDryRun(t, stopped, "bootstrap", "already has a different data directory")
	stopped.Join, stopped.Replace = configs[0].ListenPeerURLs, true
	expectDryRun(t, stopped, "join cluster")
	view, err := members[0].member.Read(testContext(t))
	testkit.Must(t, err)
	if len(view.Members) != 3 {
		t.Errorf("after the dry runs the members are %v", view.Members)
	}
}

// A takeover cannot be undone, so a start checks the files that it opens later before it touches the data directory.
func TestMissingKeyFileIsFoundBeforeTheDirectoryChanges(t *testing.T) {
	cfg := reachable(t, "a")
	cfg.AuthToken = "jwt,sign-method=RS256,priv-key=" + filepath.Join(t.TempDir(), "missing")
	if _, err := Open(t.Context(), cfg, nil); !strings.Contains(text(err), "missing does not exist") {
		t.Errorf("the start ended with %v", err)
	}
	if files := contentsOf(t, cfg.DataDir); len(files) > 1 {
		t.Errorf("the start has created %v", files)
	}
}

func TestDryRunSaysThatNoPeerResponded(t *testing.T) {
	cfg := founders(t, 3)[0]
	cfg.InitialClusterState, cfg.Replace = ClusterStateNew, false
	if r := DryRun(t.Context(), cfg); len(r.Problems) > 0 || !strings.Contains(fmt.Sprint(r.Facts), "other members were not checked") {
		t.Errorf("%+v", r)
	}
}
