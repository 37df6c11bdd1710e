package scratch

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestOnlyAbandonedDirectoriesAreDeleted(t *testing.T) {
	parent := t.TempDir()
	create := func() *Dir {
		d, err := New(parent)
		if err == nil {
			err = os.WriteFile(filepath.Join(d.Path, "snapshot.db"), []byte("clear text"), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	unrelated := filepath.Join(parent, "unrelated")
	if err := errors.Join(os.Mkdir(unrelated, 0o700), os.WriteFile(filepath.Join(unrelated, lockName), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	inUse, killed := create(), create()
	defer inUse.Remove()
	killed.lock.Close() // as the end of its process does
	if err := create().Remove(); err != nil {
		t.Fatal(err)
	}
	if left, _ := filepath.Glob(filepath.Join(parent, "*")); !slices.Equal(left, []string{inUse.Path, unrelated}) {
		t.Errorf("%v are left, want %s and %s", left, inUse.Path, unrelated)
	}
	if info, err := os.Stat(inUse.Path); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the directory is not private: %v, %v", info, err)
	}
}

func TestMissingParent(t *testing.T) {
	if _, err := New(filepath.Join(t.TempDir(), "missing")); !errors.Is(err, ErrUnusable) {
		t.Errorf("got %v, want %v", err, ErrUnusable)
	}
}
