package snapshots

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// argument returns the only argument of a command, a snapshot file.
func argument(cmd *cobra.Command, args []string) (string, error) {
	if len(args) != 1 {
		return "", exit.Errorf(exit.BadArgs, "%s takes one argument, a snapshot file, not %d", cmd.CommandPath(), len(args)).
			Hint("for example: %s", strings.TrimSpace(strings.SplitN(cmd.Example, "\n", 2)[0]))
	}
	return args[0], nil
}

// openFile reads and verifies a snapshot file. With anyway it may lack its SHA-256, or have another one. late is told of each part.
func openFile(ctx context.Context, run *program.Run, late program.Late, name string, anyway bool) (*convert.Source, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, exit.Errorf(exit.Failure, "%w", err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, exit.Errorf(exit.Failure, "%w", err)
	}
	if info.IsDir() {
		return nil, explainFolder(name)
	}
	bar := run.Progress("bytes verified", info.Size())
	defer bar.Finish()
	source, err := convert.Open(interruptible{file, ctx}, info.Size(), anyway, func(bytes int) { bar.Add(bytes); late.Moves() })
	if err != nil {
		return nil, explain(name, err)
	}
	return source, nil
}

// interruptible is a file whose reads fail once a context has ended.
type interruptible struct {
	*os.File
	ctx context.Context
}

func (f interruptible) ReadAt(p []byte, offset int64) (int, error) {
	if err := f.ctx.Err(); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, offset)
}

// explainFolder says what to do with a folder in place of a snapshot file.
func explainFolder(name string) error {
	f := exit.Errorf(exit.Failure, "%s is a folder, and no snapshot file", name)
	if copied := filepath.Join(name, "member", "snap", "db"); exists(copied) {
		return f.Because("%s is the data directory of an etcd, and no snapshot file", name).
			Hint("while that etcd runs, take a snapshot: quorumctl --endpoints ETCD snapshot save FILE").
			Hint("if it cannot be started any more, give %s, with --skip-hash-check; it may lack the newest writes", copied)
	}
	if exists(filepath.Join(name, "identity")) {
		return f.Because("%s is the data directory of a member, and no snapshot file", name).
			Hint("to make a new cluster of it: quorumctl recover %s --plan", name)
	}
	return f
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// explain says what to do about a file that is refused.
func explain(name string, err error) error {
	f := exit.Errorf(exit.Failure, "%s: %w", name, err)
	switch {
	case errors.Is(err, convert.ErrNoSnapshot):
		if unpack := packer(name); unpack != "" {
			return f.Because("%s is compressed", name).Hint("unpack it first: %s %s", unpack, name)
		}
		return f.Hint("name a file that `quorumctl snapshot save` or `etcdctl snapshot save` has written")
	case errors.Is(err, convert.ErrCutOff):
		return f.Hint("copy it again from where it came from, or take another snapshot")
	case errors.Is(err, convert.ErrWrongSum):
		return f.Hint("copy it again from where it came from, or take another snapshot").
			Hint("`snapshot restore --skip-hash-check` takes it all the same, with whatever is wrong in it")
	case errors.Is(err, convert.ErrNoSum):
		return f.Hint("if it is a copy of etcd's member/snap/db, `snapshot restore --skip-hash-check` takes it; it may lack the newest writes").
			Hint("if it is a snapshot, its end is missing: copy it again from where it came from")
	case errors.Is(err, convert.ErrNewFormat):
		return f.Hint("take the quorumctl of a newer version")
	case errors.Is(err, backend.ErrBusy):
		return f.Hint("a server runs on it: take a snapshot of that one, with `quorumctl snapshot save FILE`")
	case errors.Is(err, backend.ErrDamaged):
		return f.Hint("take another snapshot, and of another member: the one that it came from has the same damage")
	}
	return f
}

// packer returns the command that unpacks a file, or "".
func packer(name string) string {
	file, err := os.Open(name)
	if err != nil {
		return ""
	}
	defer file.Close()
	begin := make([]byte, 4)
	n, _ := file.Read(begin)
	for magic, command := range map[string]string{
		"\x1f\x8b": "gunzip", "\x28\xb5\x2f\xfd": "unzstd", "\xfd7zX": "unxz", "BZh": "bunzip2",
	} {
		if strings.HasPrefix(string(begin[:n]), magic) {
			return command
		}
	}
	return ""
}
