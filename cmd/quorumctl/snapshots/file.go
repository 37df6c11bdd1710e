package snapshots

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup/progress"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/convert"
	names "github.com/quorumkv/quorumkv/storage/datadir"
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
func openFile(ctx context.Context, run *program.Run, late program.Late, in input, anyway bool) (*convert.Source, error) {
	file, err := os.Open(in.path)
	if err != nil {
		return nil, exit.Errorf(exit.Failure, "%w", err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, exit.Errorf(exit.Failure, "%w", err)
	}
	if info.IsDir() {
		return nil, explainFolder(in.name)
	}
	bar := run.Progress("bytes verified", info.Size())
	defer bar.Finish()
	source, err := convert.Open(progress.File{File: file, Ctx: ctx, Moves: late.Moves}, info.Size(), anyway, func(bytes int) { bar.Add(bytes) })
	if err != nil {
		return nil, explain(in, err)
	}
	return source, nil
}

// openIntact is openFile for a file that may lack its SHA-256, but must not have a wrong one.
func openIntact(ctx context.Context, run *program.Run, late program.Late, in input) (*convert.Source, error) {
	source, err := openFile(ctx, run, late, in, true)
	if err == nil && errors.Is(source.Unverified, convert.ErrWrongSum) {
		source.Close()
		return nil, explain(in, source.Unverified)
	}
	return source, err
}

// explainFolder says what to do with a folder in place of a snapshot file.
func explainFolder(name string) error {
	f := exit.Errorf(exit.Failure, "%s is a directory, not a snapshot file", name)
	copied := filepath.Join(name, names.EtcdDatabase)
	if exists(filepath.Join(name, names.Identity)) || exists(filepath.Join(name, names.Member)) {
		return f.Because("%s is a member's data directory, not a snapshot file", name).
			Hint("to create a new cluster from it: quorumctl recover %s --plan", shellword.Quote(name))
	}
	if exists(copied) && !isMarker(copied) {
		return f.Because("%s is an etcd data directory, not a snapshot file", name).
			Hint("if that etcd is running, save a snapshot: quorumctl --endpoints ETCD snapshot save FILE").
			Hint("if it cannot be started, use %s with --skip-hash-check; that file may lack the latest writes", shellword.Quote(copied))
	}
	return f
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// explain says what to do about a file that is refused.
func explain(in input, err error) error {
	name := in.name
	f := exit.Errorf(exit.Failure, "%s: %w", name, err)
	switch {
	case errors.Is(err, convert.ErrNoSnapshot):
		if isMarker(in.path) {
			return f.Because("%s is not a backup: it is the marker file that QuorumKV keeps at member/snap/db, and contains no data", name).
				Hint("change jobs that copy member/snap/db to run `quorumctl snapshot save FILE` against a running member").
				Hint("if you have the whole data directory, create a new cluster from it: quorumctl recover DIR --plan")
		}
		if unpack := packer(in.path); unpack != "" {
			return f.Because("%s is compressed", name).Hint("decompress it first: %s %s", unpack, shellword.Quote(name))
		}
		if isEncryptedFile(in.path) {
			return f.Because("%s is encrypted", name).Hint("decrypt it first: age -d -i key.txt -o backup.db %s", shellword.Quote(name))
		}
		return f.Hint("specify a file written by `quorumctl snapshot save` or `etcdctl snapshot save`")
	case errors.Is(err, convert.ErrCutOff):
		return f.Hint("copy the file again from its source, or use another snapshot")
	case errors.Is(err, convert.ErrWrongSum):
		return f.Hint("copy the file again from its source, or use another snapshot").
			Hint("`snapshot restore --skip-hash-check` skips this check, and may restore corrupt data")
	case errors.Is(err, convert.ErrNoSum):
		return f.Hint("if the file is a copy of etcd's member/snap/db, restore it with `snapshot restore --skip-hash-check`; it may " +
			"lack the latest writes").
			Hint("if the file is a snapshot, it is truncated; copy it again from its source")
	case errors.Is(err, convert.ErrNewFormat):
		return f.Hint("use a newer version of quorumctl")
	case errors.Is(err, backend.ErrBusy):
		return f.Hint("a running server is using the file; save a snapshot from that server with `quorumctl snapshot save FILE`")
	case errors.Is(err, backend.ErrDamaged) && convert.IsContent(err):
		return f.Hint("save a new snapshot from another member; the member that sent this one has the same corruption")
	}
	return f
}

// beginning returns the first bytes of a regular file, or "" if they cannot be read.
func beginning(name string) string {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	file, err := os.Open(name)
	if err != nil {
		return ""
	}
	defer file.Close()
	begin, _ := io.ReadAll(io.LimitReader(file, 64))
	return string(begin)
}

// isMarker reports whether a file is the text that takes the place of etcd's database in a member's data directory.
func isMarker(name string) bool { return strings.HasPrefix(beginning(name), "QuorumKV") }

// packer returns the command that unpacks a file, or "".
func packer(name string) string {
	for magic, command := range map[string]string{
		"\x1f\x8b": "gunzip", "\x28\xb5\x2f\xfd": "unzstd", "\xfd7zX": "unxz", "BZh": "bunzip2",
	} {
		if strings.HasPrefix(beginning(name), magic) {
			return command
		}
	}
	return ""
}
