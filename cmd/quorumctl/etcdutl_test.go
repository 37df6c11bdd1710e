package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	etcdversion "go.etcd.io/etcd/api/v3/version"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/check"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// runAs runs a command that must succeed, under a program name, and returns its standard output.
func runAs(t *testing.T, name string, args ...string) string {
	t.Helper()
	var stdout, stderr strings.Builder
	a := newApp(strings.NewReader(""), &stdout, &stderr, nil)
	a.Name = name
	if code := a.run(args); code != 0 {
		t.Fatalf("%s %s: exit code %d\n%s%s", name, strings.Join(args, " "), code, &stdout, &stderr)
	}
	return stdout.String()
}

func wantLayout(t *testing.T, dir string, want datadir.Layout) {
	t.Helper()
	root, err := env.OpenReadOnly(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	if got, err := datadir.Inspect(root.FS); got != want || err != nil {
		t.Errorf("%s has layout %d (%v), want %d", dir, got, err, want)
	}
}

func TestEtcdutlVersion(t *testing.T) {
	want := "etcdutl version: " + etcdversion.Version + "\nAPI version: " + etcdversion.APIVersion + "\n"
	if got := runAs(t, program.NameOf("/usr/local/bin/etcdutl"), "version"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRestoreDefaultsDependOnTheName(t *testing.T) {
	t.Chdir(t.TempDir())
	leaveEtcds(t, "backup.db", false, false)
	restore := func(name string, flags ...string) string {
		return runAs(t, name, append([]string{"snapshot", "restore", "backup.db"}, flags...)...)
	}

	restore(program.Etcdutl)
	wantLayout(t, "default.etcd", datadir.Switching)

	restore(program.Etcdctl, "--name=n2", "--initial-cluster=n1=http://127.0.0.1:1,n2=http://localhost:2380")
	wantLayout(t, "n2.etcd", datadir.Switching)

	// Kubespray and kOps restore a single member with etcdctl. That keeps the defaults of quorumctl.
	var result struct{ Revision int64 }
	out := restore(program.Etcdctl, "--name=n1", "--initial-cluster=n1=https://10.0.0.1:2380", "--initial-cluster-token=k8s_etcd",
		"--initial-advertise-peer-urls=https://10.0.0.1:2380", "--data-dir=single", "-w=json")
	if err := json.Unmarshal([]byte(out), &result); err != nil || result.Revision < 1e9 {
		t.Errorf("the revision was not raised: %s (%v)", out, err)
	}
	wantLayout(t, "single", datadir.Flat)
}

func TestHashKVLeavesNoCopy(t *testing.T) {
	backup, temporary := filepath.Join(t.TempDir(), "backup.db"), t.TempDir()
	leaveEtcds(t, backup, true, false)
	t.Setenv("TMPDIR", temporary)
	runAs(t, program.Etcdutl, "hashkv", backup)
	if left, err := os.ReadDir(temporary); len(left) > 0 || err != nil {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestRecoverKeepsTheNestedLayout(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	writeMarkers(t, dir)
	leaveMember(t, filepath.Join(dir, datadir.Member), sampleOfThree)
	token := regexp.MustCompile(`--accept-loss (\w+)`).FindStringSubmatch(runAs(t, "quorumctl", "recover", dir, "--plan"))[1]
	runAs(t, "quorumctl", "recover", dir, "--accept-loss", token)

	recovered := dir + ".recovered"
	wantLayout(t, recovered, datadir.Nested)
	for _, marker := range []string{datadir.EtcdDatabase, filepath.Join(datadir.EtcdWAL, datadir.WALMarker)} {
		if _, err := os.Stat(filepath.Join(recovered, marker)); err != nil {
			t.Error(err)
		}
	}
	var report check.Report
	if err := json.Unmarshal([]byte(runAs(t, "quorumctl", "check", "files", recovered, "-w=json")), &report); err != nil {
		t.Fatal(err)
	}
	if s := report.State; s.Revision != 60 || len(s.Members) != 1 || !strings.HasPrefix(s.File, "member/quorumkv/state/") {
		t.Errorf("the recovered state is %+v", s)
	}
}
