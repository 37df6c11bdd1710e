package snapshots

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// chainSource is a chain of a continuous backup that is to be restored.
type chainSource struct {
	backup.Head
	repo     backup.Repository
	heads    []backup.Head // of all chains in repo
	base     input
	stream   *chain.Stream // nil for a plain chain
	warnings []string
	mark     chain.Mark
	limits   chain.Limits
	journal  *chain.Journal
	part     *chain.Part      // set by later
	users    chain.AuthChoice // set by auth
}

// path returns where the chain is stored, for messages.
func (c *chainSource) path() string { return c.pathOf(c.Name) }

func (c *chainSource) pathOf(name string) string {
	path := c.repo.Path(name)
	if full, err := filepath.Abs(path); err == nil && c.repo.Dir != "" {
		return full
	}
	return path
}

// later gives the revisions after the chain's snapshot.
func (c *chainSource) later(snapshot int64) (_ convert.Changes, err error) {
	if err := c.checkStart(snapshot); err != nil {
		return nil, err
	}
	var h *chain.History
	if c.stream != nil {
		h = c.stream.History(snapshot)
	} else if h, err = c.History(os.DirFS(c.repo.Dir), snapshot); err != nil {
		return nil, err
	}
	c.part = h.Part(c.mark, c.limits)
	return c, nil
}

// Read returns the next record to restore. It fails at a missing or changed object, unless the restore ends before that object.
func (c *chainSource) Read() (chain.Record, error) {
	r, err := c.part.Read()
	if err == nil || c.stream == nil || c.stream.Err() == nil {
		return r, err
	}
	if !errors.Is(c.stream.Err(), chain.ErrDamaged) {
		return r, explainFetch(c.path(), c.stream.Err())
	}
	f := exit.Errorf(exit.Failure, "%s is corrupt: %w", c.path(), c.stream.Err())
	if !c.reachedLimit() {
		return r, c.adviseIntactPart(f, c.last())
	}
	c.warnings = append(c.warnings, f.Error()+". The restored revisions precede that object")
	return r, io.EOF
}

// auth returns the users that belong to the last restored revision.
func (c *chainSource) auth(revision int64) *chain.Auth {
	c.users = c.journal.ChooseAuth(revision, c.limits)
	return c.users.Auth
}

// issued returns the highest revision in the folder. Chains of other cluster IDs count, because the backup follows a cluster through
// its restores. So do the chains that moving some to a subfolder has separated from this one.
func (c *chainSource) issued(ctx context.Context) int64 {
	heads := c.heads
	if dir := c.repo.Dir; dir != "" {
		for _, other := range []string{filepath.Dir(c.pathOf("")), filepath.Join(dir, backup.OldFolder)} {
			more, _ := backup.Directory(other).Heads(ctx) // a chain that cannot be read tells nothing
			heads = slices.Concat(heads, more)
		}
	}
	highest := max(c.mark.Revision, c.journal.Last().Revision)
	for _, h := range heads {
		if h.Mark != nil {
			highest = max(highest, h.Mark.Revision)
		}
	}
	return highest
}

// timeLayouts returns the forms of --time: ISO 8601 with a T or a space, and the output of `date -u` and `date -R`. Seconds may have a
// fraction. A time without a zone is in UTC. No other zone can be named, because abbreviations are ambiguous.
func timeLayouts() []string {
	layouts := []string{"Mon Jan _2 15:04:05 UTC 2006", time.RFC1123Z}
	for _, clock := range []string{" 15:04:05", "T15:04:05", " 15:04", "T15:04"} {
		for _, zone := range []string{"", " UTC", "Z07:00", "Z0700", "Z07", " Z07:00", " Z0700"} {
			layouts = append(layouts, time.DateOnly+clock+zone)
		}
	}
	return layouts
}

func (f *restoreFlags) limits() (l chain.Limits, err error) {
	l.Revision = int64(f.revision)
	if f.time == "" {
		return l, nil
	}
	for _, layout := range timeLayouts() {
		if l.Time, err = time.Parse(layout, f.time); err == nil {
			return l, nil
		}
	}
	return l, exit.Errorf(exit.BadArgs, "--time %q is not a valid time", f.time).
		Hint("use the form 2026-12-18 16:30:00 (UTC) or 2026-12-18T16:30:00+01:00")
}

// explainBroken says how far a chain can be restored.
func (c *chainSource) explainBroken(err error) error {
	broken, ok := errors.AsType[*convert.BrokenError](err)
	if !ok || errors.Is(err, env.ErrNoSpace) {
		return err
	}
	if explained, ok := errors.AsType[*exit.Error](err); ok {
		return explained
	}
	if errors.Is(err, chain.ErrEnded) {
		return exit.Errorf(exit.Failure, "%s does not have revision %d: %w", c.Name, c.limits.Revision, broken.Err).
			Hint("%s lists the revisions of each chain", c.statusCommand())
	}
	if errors.As(err, new(*os.PathError)) || errors.Is(err, chain.ErrNewer) {
		return exit.Errorf(exit.Failure, "%s cannot be read %w", c.Name, err).
			Hint("fix the cause, or restore %s with --revision %d", shellword.Quote(c.path()), broken.Last)
	}
	return c.adviseIntactPart(exit.Errorf(exit.Failure, "%s is corrupt %w", c.Name, err), broken.Last)
}

func (c *chainSource) adviseIntactPart(f *exit.Error, last int64) error {
	return f.Hint("to restore the revisions before the corruption: %s", c.suggestRevision(last))
}

func (c *chainSource) suggestRevision(revision int64) string {
	return suggestRestore(c.path(), "--revision", strconv.FormatInt(revision, 10))
}

// statusCommand lists the chains, for a hint.
func (c *chainSource) statusCommand() string {
	return "`quorumctl backup status " + shellword.Quote(c.repo.Path("")) + "`"
}

// suggestRestore describes another restore command for a hint. Without flags such as --initial-cluster, it would restore a different cluster.
func suggestRestore(path string, flags ...string) string {
	args := append([]string{shellword.Quote(path)}, flags...)
	return "run `quorumctl snapshot restore " + strings.Join(args, " ") + " --data-dir DIR` with your other flags, except --time"
}
