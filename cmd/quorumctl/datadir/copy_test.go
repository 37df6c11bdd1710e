//go:build !windows

package datadir_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/ownership"
	"github.com/quorumkv/quorumkv/internal/sim/sample"
)

func TestCopyWithALinkedState(t *testing.T) {
	live, copied := t.TempDir(), t.TempDir()
	testkit.Must(t, sample.Make(env.Dir(live), sample.Config{Members: 1, Flushed: 4, Tail: 2, Commit: 5}))
	var member ownership.Claim
	defer member.Close()
	start := func() error { return member.Acquire(ownership.Dir{Path: live}) }
	testkit.Must(t, errors.Join(start(), member.Record(), os.CopyFS(copied, os.DirFS(live))))
	state := filepath.Join(copied, "state")
	testkit.Must(t, errors.Join(os.RemoveAll(state), os.Symlink(filepath.Join(live, "state"), state)))
	expectRefusal := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, ownership.ErrShared) {
			t.Fatalf("%s: got %v, want a refusal", what, err)
		}
	}

	_, err := datadir.Open(copied)
	expectRefusal("reading beside the running original", err)
	testkit.Must(t, member.Close())
	_, err = datadir.OpenToWrite(copied)
	expectRefusal("writing beside the stopped original", err)

	reader, err := datadir.Open(copied)
	testkit.Must(t, err)
	expectRefusal("starting beside a reader", start())
	testkit.Must(t, errors.Join(reader.Close(), member.Close()))
	writer, err := datadir.OpenToWrite(live)
	testkit.Must(t, err)
	testkit.Must(t, errors.Join(writer.Close(), start()))
}
