//go:build !windows

package snapshots

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// memberBump is the default --bump-revision of a restore of one member. It cannot come from the clock, because all members must agree.
const memberBump = 1_000_000_000

// restoreMember restores one member of a cluster, as etcd's tools do. The members agree on the cluster when they start: see package
// takeover. As with etcd, nothing is printed on standard output.
func restoreMember(run *program.Run, f restoreFlags, given *pflag.FlagSet, file string) (err error) {
	revisions, err := f.memberRevisions(given)
	if err != nil {
		return err
	}
	f.dataDir, f.nested = filepath.Clean(cmp.Or(f.dataDir, f.name+".etcd")), true
	member, err := f.etcdMember()
	if err != nil {
		return err
	}
	fetch, err := f.newFetcher(run)
	if err := cmp.Or(err, vacantWALDir(f.walDir)); err != nil {
		return err
	}
	defer fetch.close(&err)
	in, err := fetch.snapshot(file)
	if err != nil {
		return err
	}
	late := run.WarnWhenLate("still waiting to read %s or to write %s", file, f.dataDir)
	defer late.Stop()
	var staged convert.Founded
	write := func(source *convert.Source, made *folders, o convert.Options) (err error) {
		if member.SnapshotHash, err = source.RestoreHash(o.Revisions.Bump); err != nil {
			return err
		}
		return takeover.Restore(made.files()[0], member, func(to env.FS) (err error) {
			staged, err = source.Stage(to, o)
			return err
		})
	}
	unverified, err := f.fill(run, late, in, []apply.Member{{Name: f.name}}, convert.Options{Revisions: revisions}, write)
	if err != nil {
		return err
	}
	fmt.Fprintf(run.Stderr, "Restored member %s (%x) into %s: revision %d, %s, %s.\n", display.Text(f.name), member.MemberID,
		display.Text(f.dataDir), staged.Revision, display.Count(staged.Keys, "key"), display.Count(staged.Leases, "lease"))
	if n := len(member.Voters); n > 1 {
		fmt.Fprintf(run.Stderr, "Restore each of the %d members from the same file. The cluster serves clients once all have started.\n", n)
	}
	for _, note := range (restored{Founded: staged, unverified: unverified, exact: revisions.Exact}).notes() {
		fmt.Fprintf(run.Stderr, "Note: %s.\n", note)
	}
	return nil
}

// memberRevisions raises the revision unless a flag keeps it. etcd's flags can do that too, so that one command line gives the same result
// with etcd's own tool.
func (f *restoreFlags) memberRevisions(given *pflag.FlagSet) (convert.Revisions, error) {
	switch {
	case f.exact && f.bump > 0:
		return convert.Revisions{}, errExactAndBump()
	case (f.bump > 0) != f.markCompacted:
		return convert.Revisions{}, exit.Errorf(exit.BadArgs, "--mark-compacted and a --bump-revision above 0 require each other").
			Hint("use both flags, or neither")
	case f.bump > 0:
		return convert.Revisions{Bump: int64(f.bump)}, nil
	case f.exact, given.Changed("bump-revision"), given.Changed("mark-compacted"):
		return convert.Revisions{Exact: true}, nil
	}
	return convert.Revisions{Bump: memberBump}, nil
}

// vacantWALDir refuses a --wal-dir with files, which would belong to the member's former data.
func vacantWALDir(dir string) error {
	if dir == "" {
		return nil
	}
	inside, err := content(dir)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return exit.Errorf(exit.Failure, "--wal-dir %s: %w", dir, err)
	case len(inside) > 0:
		return exit.Errorf(exit.Failure, "--wal-dir %s is not empty: it contains %s", dir, display.Text(inside[0])).
			Hint("specify a new directory, or move this one away; nothing was changed")
	}
	return nil
}
