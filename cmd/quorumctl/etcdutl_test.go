package main

import (
	"encoding/json"
	"io"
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

func TestEtcdctlVersion(t *testing.T) {
	want := "etcdctl version: " + etcdversion.Version + "\nAPI version: " + etcdversion.APIVersion + "\nquorumctl version: "
	if got := runAs(t, program.Etcdctl, "version"); !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want the prefix %q", got, want)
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

	// A single member is restored as by etcd: runbooks move member/ afterwards.
	if err := os.RemoveAll("default.etcd"); err != nil {
		t.Fatal(err)
	}
	for dir, flags := range map[string]string{
		"default.etcd": "",
		"kubespray": "--name=n1 --initial-cluster=n1=https://10.0.0.1:2380 --initial-cluster-token=k8s_etcd " +
			"--initial-advertise-peer-urls=https://10.0.0.1:2380 --data-dir=kubespray",
		// etcd rejects the next three, but released versions accepted them.
		"n3.etcd": "--name=n3 --initial-advertise-peer-urls=http://10.0.0.1:2380,http://10.0.1.1:2380",
		"n4.etcd": "--initial-cluster=n4=http://10.0.0.1:2380",
		"bumped":  "--data-dir=bumped --bump-revision=1000",
	} {
		if out := restore(program.Etcdctl, strings.Fields(flags)...); out != "" {
			t.Errorf("%s: the restore prints %q", flags, out)
		}
		wantLayout(t, dir, datadir.Switching)
	}

	// What etcd cannot do works as under the name quorumctl.
	restore(program.Etcdctl, "--data-dir=all", "--initial-cluster=n1=http://127.0.0.1:1,n2=http://localhost:2380")
	wantLayout(t, "all/n2", datadir.Flat)
	restore(program.Etcdctl, "--data-dir=open", "--without-auth")
	wantLayout(t, "open", datadir.Flat)
}

// TestRestoreAdvisesNoDeletion restores into directories that look like the remains of a restore, and may have the only copy of other data.
func TestRestoreAdvisesNoDeletion(t *testing.T) {
	t.Chdir(t.TempDir())
	leaveEtcds(t, "backup.db", false, false)
	runAs(t, "quorumctl", "snapshot", "restore", "backup.db", "--data-dir=volume/data.part")
	for _, dir := range []string{"volume", "volume/data"} {
		var stderr strings.Builder
		code := newApp(strings.NewReader(""), io.Discard, &stderr, nil).run([]string{"snapshot", "restore", "backup.db", "--data-dir", dir})
		if text := stderr.String(); code != 1 || !strings.Contains(text, "interrupted") || regexp.MustCompile(`\brm\b|delete`).MatchString(text) {
			t.Errorf("%s: exit code %d\n%s", dir, code, text)
		}
	}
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
	runAs(t, "quorumctl", "recover", dir, "--accept-loss", token, "--exact-revisions")

	recovered := dir + ".recovered"
	wantLayout(t, recovered, datadir.Nested)
	for _, marker := range []string{datadir.SnapMarker, filepath.Join(datadir.EtcdWAL, datadir.WALMarker)} {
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
