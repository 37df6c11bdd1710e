package server

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// TestLostRootPassword: a mark in the data directory lets everybody in again, once.
func TestLostRootPassword(t *testing.T) {
	cfg := anyPort(t)
	cfg.BcryptCost = 4
	r := run(t, cfg)
	ctx, c := testContext(t), r.client(t)
	for _, step := range []func() error{
		func() error { _, err := c.UserAdd(ctx, "root", "lost"); return err },
		func() error { _, err := c.UserGrantRole(ctx, "root", "root"); return err },
		func() error { _, err := c.AuthEnable(ctx); return err },
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Put(ctx, "k", "v"); err == nil {
		t.Error("written without a name")
	}
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	mark := filepath.Join(cfg.DataDir, datadir.AuthOff)
	if err := os.WriteFile(mark, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	r = run(t, cfg)
	for {
		if _, err := os.Stat(mark); errors.Is(err, fs.ErrNotExist) {
			break
		}
		if ctx.Err() != nil {
			t.Fatal("the mark stays")
		}
	}
	if _, err := r.client(t).Put(ctx, "k", "v"); err != nil {
		t.Error(err)
	}
}

// If a power loss restored the file, the next start would disable authentication again.
func TestAuthOffFileIsRemovedDurably(t *testing.T) {
	files := memfs.New(1, "")
	f, err := files.Create(datadir.AuthOff, 0)
	testkit.Must(t, err)
	testkit.Must(t, errors.Join(f.Sync(), f.Close(), files.SyncDir(".")))
	run(t, anyPort(t)).switchAuthOff(testContext(t), files)
	if _, err := files.Durable().Open(datadir.AuthOff); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("opening the file after a power loss returned %v, want %v", err, fs.ErrNotExist)
	}
}
