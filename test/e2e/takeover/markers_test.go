package takeover

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// A backup job that was written for etcd must fail, and leave its last backup alone.
func TestCopyOfTheDatabaseFails(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 1})
	s.put(0, "before")
	s.StopAll()
	n, backup := s.Nodes[0], filepath.Join(t.TempDir(), "backup.db")
	database := filepath.Join(n.Dir, "member/snap/db")
	run(t, "cp", database, backup)
	check := func(when string) {
		t.Helper()
		s.expectKeys("before")
		s.StopAll()
		s.useEtcd()
		expectRefusal(t, n) // etcd must not create an empty database either
		if exec.Command("cp", "-a", database, backup).Run() == nil {
			t.Errorf("the copy succeeds %s", when)
		}
	}
	s.takeOver()
	check("after the takeover")

	must(t, os.RemoveAll(filepath.Join(n.Dir, "member/snap/.touch")))
	must(t, os.WriteFile(database, []byte("QuorumKV keeps this member's data in member/quorumkv."), 0o600))
	s.takeOver()
	check("in a directory that 0.5.0 took over")
}
