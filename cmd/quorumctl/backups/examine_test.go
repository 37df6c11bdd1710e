package backups

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// A replaced cluster is not late. The status of its last chain alone must still fail if that chain cannot be restored.
func TestStatusOfTheLastChainOfAReplacedCluster(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	replaced, current := chain.New(now.Add(-time.Hour), 1), chain.New(now, 2)
	snapshot, err := fakesnapshot.New().Encode()
	testkit.Must(t, err)
	for _, c := range []chain.Chain{replaced, current} {
		mark := chain.Mark{Revision: 1, Time: c.Began}
		testkit.Must(t, os.Mkdir(filepath.Join(dir, c.Name), 0o700))
		testkit.Must(t, os.WriteFile(filepath.Join(dir, c.Name, chain.BaseName), snapshot, 0o600))
		testkit.Must(t, os.WriteFile(filepath.Join(dir, c.Name, chain.CompleteName), []byte(mark.String()), 0o600))
	}
	passes := func() bool {
		r, err := examination{repo: backup.Directory(dir), named: &replaced}.read(t.Context(), func() {})
		testkit.Must(t, err)
		return r.Current
	}
	if !passes() {
		t.Error("the status of the intact chain fails")
	}
	testkit.Must(t, os.Remove(filepath.Join(dir, replaced.Name, chain.BaseName)))
	if passes() {
		t.Error("the status passes although the snapshot is missing")
	}
}
