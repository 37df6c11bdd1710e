package snapshots

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	names "github.com/quorumkv/quorumkv/storage/datadir"
)

// Two restores find the same directory empty, and both write the marker. The restore that does not get the lock must delete nothing.
func TestSimultaneousRestoreDeletesNothing(t *testing.T) {
	dir := t.TempDir()
	winner, err := env.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer winner.Close()
	if _, err := makeFolders(dir, []apply.Member{{Name: "n1"}}, true); !errors.Is(err, env.ErrInUse) {
		t.Fatalf("got %v, want %v", err, env.ErrInUse)
	}
	if !exists(filepath.Join(dir, names.Restoring)) {
		t.Error("the directory was emptied while another restore held its lock")
	}
}
