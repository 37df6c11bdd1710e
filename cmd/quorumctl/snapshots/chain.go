package snapshots

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// chainSource is a chain of a continuous backup that is to be restored.
type chainSource struct {
	chain.Chain
	folder  string // in which it is
	mark    chain.Mark
	limits  chain.Limits
	journal *chain.Journal
	part    *chain.Part      // set by later
	users   chain.AuthChoice // set by auth
}

func (c *chainSource) base() string { return filepath.Join(c.folder, c.Name, chain.BaseName) }

// later gives the revisions after the chain's snapshot.
func (c *chainSource) later(snapshot int64) (convert.Changes, error) {
	if c.limits.Revision != 0 && c.limits.Revision < snapshot {
		return nil, exit.Errorf(exit.Failure, "%s begins with revision %d", c.Name, snapshot).Hint("use an earlier chain")
	}
	h, err := c.History(os.DirFS(c.folder), snapshot)
	if err != nil {
		return nil, err
	}
	c.part = h.Part(c.mark, c.limits)
	return c.part, nil
}

// auth returns the users that belong to the last restored revision.
func (c *chainSource) auth(revision int64) *chain.Auth {
	c.users = c.journal.ChooseAuth(revision, c.limits)
	return c.users.Auth
}

// issued returns the highest revision in the folder. Chains of other cluster IDs count, because the backup follows a cluster through
// its restores. So do the chains that moving some to a subfolder has separated from this one.
func (c *chainSource) issued() int64 {
	highest := c.journal.Last().Revision
	for _, folder := range []string{c.folder, filepath.Dir(c.folder), filepath.Join(c.folder, backup.OldFolder)} {
		fsys := os.DirFS(folder)
		all, _ := chain.List(fsys) // a chain that cannot be read tells nothing
		for _, other := range all {
			if mark, ok, _ := other.Complete(fsys); ok {
				highest = max(highest, mark.Revision)
			}
		}
	}
	return highest
}

// findChain returns the chain to restore, or nil if name is no folder of a continuous backup.
func (f *restoreFlags) findChain(name string) (*chainSource, error) {
	limits, err := f.limits()
	if err != nil {
		return nil, err
	}
	full, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	if c, ok := chain.Parse(filepath.Base(full)); ok && exists(filepath.Join(full, chain.BaseName)) {
		return newChainSource(filepath.Dir(full), c, limits)
	}
	all, err := chain.List(os.DirFS(full))
	if err != nil || len(all) == 0 {
		if f.revision != 0 || f.time != "" {
			return nil, exit.Errorf(exit.BadArgs, "%s is not a continuous backup, which --time and --revision require", name).
				Hint("specify the directory that `quorumctl backup run` writes to")
		}
		return nil, nil // a file, or something that others explain
	}
	if f.revision != 0 {
		return nil, exit.Errorf(exit.BadArgs, "--revision requires the directory of one chain, because several chains may contain "+
			"the same revision").
			Hint("`quorumctl backup status %s` lists the chains; for example: %s", name, filepath.Join(name, all[len(all)-1].Name))
	}
	c, err := chooseChain(name, limits.Time)
	if err != nil {
		return nil, err
	}
	return newChainSource(full, c, limits)
}

func newChainSource(folder string, c chain.Chain, limits chain.Limits) (*chainSource, error) {
	mark, _, err := c.Complete(os.DirFS(folder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && limits == (chain.Limits{}) {
		return nil, exit.Errorf(exit.Failure, "%w", err).Hint("see `quorumctl backup status %s`", folder)
	}
	journal, err := c.Journal(os.DirFS(folder))
	if err != nil {
		return nil, explain(folder, err)
	}
	if !limits.Time.IsZero() {
		limits.Written = journal.WrittenBy(limits.Time)
	}
	return &chainSource{Chain: c, folder: folder, mark: mark, journal: journal, limits: limits}, nil
}

// timeLayouts are how --time may be written. Without a zone it is UTC, as `backup status` prints it.
var timeLayouts = []string{time.RFC3339, time.DateTime, "2006-01-02T15:04:05", "2006-01-02 15:04"}

func (f *restoreFlags) limits() (l chain.Limits, err error) {
	l.Revision = int64(f.revision)
	if f.time == "" {
		return l, nil
	}
	for _, layout := range timeLayouts {
		if l.Time, err = time.Parse(layout, f.time); err == nil {
			return l, nil
		}
	}
	return l, exit.Errorf(exit.BadArgs, "--time %q is not a valid time", f.time).
		Hint("use the form 2026-12-18 16:30:00 (UTC) or 2026-12-18T16:30:00+01:00")
}

// explainBroken says how far a chain can be restored.
func (c *chainSource) explainBroken(err error) error {
	var broken *convert.BrokenError
	if !errors.As(err, &broken) {
		return err
	}
	return exit.Errorf(exit.Failure, "%s is corrupt %w", c.Name, err).
		Hint("to restore the revisions before the corruption: quorumctl snapshot restore %s --revision %d --data-dir DIR",
			filepath.Join(c.folder, c.Name), broken.Last)
}
