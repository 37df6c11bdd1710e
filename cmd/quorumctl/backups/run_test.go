package backups

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestTimeoutIsNamed: hints describe the members after the timeout, when they may be up again.
func TestTimeoutIsNamed(t *testing.T) {
	err := exit.Errorf(exit.Failure, "%w", context.DeadlineExceeded).Hint("kv1 answers now")
	if got := inWords("", err); !strings.HasPrefix(got, "no member responded in time") || !strings.Contains(got, "kv1 answers now") {
		t.Error(got)
	}
}

// A member can stop between the login that chooses it and the login for the backup.
func TestBackupContinuesAfterAFailedLogin(t *testing.T) {
	var chosen atomic.Bool
	server := fakeserver.Start(t, grpc.UnaryInterceptor(func(ctx context.Context, r any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if info.FullMethod == pb.Auth_Authenticate_FullMethodName && chosen.Load() {
			return nil, status.Error(codes.DeadlineExceeded, "the login timed out")
		}
		chosen.CompareAndSwap(false, info.FullMethod == pb.Maintenance_Status_FullMethodName)
		return handle(ctx, r)
	}))
	set := connection.Settings{CommandTimeout: time.Minute, Spec: clientv3.ConfigSpec{
		Endpoints: []string{server.Address}, DialTimeout: time.Minute, Auth: &clientv3.AuthConfig{Username: "root", Password: "secret"},
	}}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	err := backup.Run(ctx, backup.Config{
		To: backup.Repository{Dir: t.TempDir()},
		Connect: func(ctx context.Context, damaged func(string) bool) (backup.Member, error) {
			if chosen.Load() { // this is the second attempt
				stop()
				return backup.Member{}, ctx.Err()
			}
			return connect(ctx, set, damaged)
		},
	})
	if err != nil {
		t.Errorf("the backup has ended: %v", err)
	}
}

func TestKeep(t *testing.T) {
	for text, want := range map[string]string{"0": "0s", "6m": "6m0s", "36h": "36h0m0s", "4w": "28d", "1y": "365d", "65535y": "100000d", "w": "", "-1d": ""} {
		var keep days
		if err := keep.Set(text); (err != nil) != (want == "") || err == nil && keep.String() != want {
			t.Errorf("%s: got %s, %v; want %q", text, keep.String(), err, want)
		}
	}
}

func TestSourcesOfTheHistoryKey(t *testing.T) {
	dir := t.TempDir()
	var warnings strings.Builder
	run := &program.Run{Environ: []string{"HOME=" + dir}, Stderr: &warnings}
	config := backup.Config{To: backup.Directory(t.TempDir()), Recipients: encryption.Recipients{Names: []string{"age1"}}}
	load := func(named, tlsKey string) string {
		key, err := historyKey(run, named, tlsKey, config)
		if err != nil || len(key) < minHistoryKey {
			t.Fatalf("%q, %v", key, err)
		}
		return archive.HistoryKey(key).ID()
	}
	file, tlsKey := filepath.Join(dir, "named"), filepath.Join(dir, "client.key")
	rotate := func(fill string) (releasedID string) {
		pem := strings.Repeat(fill, 119)
		testkit.Must(t, os.WriteFile(tlsKey, []byte(pem+"\n"), 0o600))
		return archive.HistoryKey(pem).ID()
	}
	first, home, named := rotate("x"), load("", ""), load(file, "")
	if home == named || load("", "") != home || load("", tlsKey) != first || load(file, tlsKey) != named {
		t.Error("want the named file, then the TLS key, then the file in the home directory")
	}
	second := rotate("y")
	if load("", tlsKey) != first {
		t.Error("a new TLS key has changed the history key")
	}
	if saved, _ := filepath.Glob(filepath.Join(dir, ".local/state/quorumctl/history-*")); len(saved) != 1 || load(saved[0], "") != first {
		t.Errorf("a spare cannot use %v", saved)
	}
	if config.To = backup.Directory(t.TempDir()); load("", tlsKey) != second || warnings.Len() > 0 {
		t.Errorf("another destination does not start from its own TLS key: %s", &warnings)
	}
	if run.Environ = []string{"HOME=" + file}; load("", tlsKey) != second || !strings.Contains(warnings.String(), "cannot save") {
		t.Errorf("without a state directory, want the TLS key and a warning: %s", &warnings)
	}
}
