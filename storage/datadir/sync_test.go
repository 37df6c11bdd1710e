package datadir_test

import (
	"errors"
	"io/fs"
	"path"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

func TestSync(t *testing.T) {
	survives := map[string]bool{
		"identity": true, "hardstate": true, "peers": true, "members": true, "supersedes": true, "refused": true,
		"wal/1.log": true, "state/CURRENT": true, "state/1/db": true,
		"member/snap/db": true, "member/quorumkv/takeover": true, "member/quorumkv/state/1/db": true,
		"ballast": false, "member/quorumkv/ballast": false, "backups/1.db": false, "wal/lost+found/1": false, "wal/.snapshot/1.log": false,
		"member/private/file": false,
	}
	files := memfs.New(1, "")
	for name := range survives {
		testkit.Must(t, files.MkdirAll(path.Dir(name)))
		testkit.Must(t, env.WriteFile(files, name, []byte(name)))
	}
	files.Unsync()
	var syncErr error
	files.SetHook(func(op memfs.Op) error {
		switch {
		case op.Name == "member/private":
			return fs.ErrPermission
		case op.Kind == memfs.OpSync:
			return syncErr
		}
		return nil
	})
	testkit.Must(t, datadir.Sync(files))
	for name, want := range survives {
		if content, err := env.ReadFile(files.Durable(), name, 100); (string(content) == name) != want {
			t.Errorf("%s has %q after a power cut (%v); want it intact: %t", name, content, err, want)
		}
	}

	syncErr = errors.New("input/output error")
	if err := datadir.Sync(files); !errors.Is(err, syncErr) {
		t.Errorf("a failed sync returned %v", err)
	}
}
