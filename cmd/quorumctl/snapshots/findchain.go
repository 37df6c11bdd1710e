package snapshots

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// findChain returns the chain to restore, or nil if name is not a continuous backup.
func (f *restoreFlags) findChain(fetch *fetcher, name string) (*chainSource, error) {
	limits, err := f.limits()
	if err != nil {
		return nil, err
	}
	parent, named := location.SplitChain(name)
	repo, err := fetch.Repository(parent)
	if err != nil {
		return nil, err
	}
	heads, err := repo.Heads(fetch.context())
	source := &chainSource{repo: repo, heads: heads, limits: limits}
	mayBeSnapshot := repo.Dir != "" || errors.Is(err, objstore.ErrDenied) && location.HasKey(name) && limits == (chain.Limits{})
	switch {
	case named != nil:
		if source.Head, err = repo.Head(fetch.context(), *named); err != nil {
			return nil, err
		}
	case err != nil && (!mayBeSnapshot || len(heads) > 0):
		return nil, err
	case len(heads) == 0:
		return nil, checkWithoutChains(fetch, name, limits)
	case limits.Revision != 0:
		return nil, exit.Errorf(exit.BadArgs, "--revision requires the directory of one chain, because several chains may contain "+
			"the same revision").
			Hint("%s lists the chains; for example: %s", source.statusCommand(), shellword.Quote(repo.Path(heads[len(heads)-1].Name)))
	default:
		if err := source.choose(); err != nil {
			return nil, err
		}
	}
	return source, source.open(fetch)
}

// checkWithoutChains returns nil if name may be a snapshot, a series of them, or something that others explain.
func checkWithoutChains(fetch *fetcher, name string, limits chain.Limits) error {
	isLimited, isPrefix := limits != chain.Limits{}, objstore.IsURL(name) && !location.HasKey(name)
	if !isLimited && !isPrefix {
		return nil
	}
	switch found := fetch.findSeries(name); {
	case found != nil && isLimited:
		return found.refuseLimits(limits)
	case found != nil:
		return nil
	case isLimited:
		return exit.Errorf(exit.BadArgs, "%s is not a continuous backup, which --time and --revision require", name).
			Hint("specify the directory that `quorumctl backup run` writes to")
	}
	return exit.Errorf(exit.Failure, "%s has no continuous backup", name).
		Hint("specify what was passed to `quorumctl backup run --to` or to `quorumctl snapshot save`")
}

// open makes the snapshot of the chosen chain a local file in clear text, and prepares to read the rest.
func (c *chainSource) open(fetch *fetcher) (err error) {
	if c.Mark != nil {
		if c.mark = *c.Mark; !c.Encrypted() {
			fetch.noteClearText(c.path())
		}
	}
	c.base.name = c.pathOf(c.Name + "/" + chain.BaseName)
	if c.Archived {
		return c.openStream(fetch)
	}
	if c.Damage != nil && c.limits == (chain.Limits{}) {
		return exit.Errorf(exit.Failure, "%w", c.Damage).Hint("see %s", c.statusCommand())
	}
	c.base.path = filepath.Join(c.repo.Dir, c.Name, chain.BaseName)
	if c.journal, err = c.Journal(os.DirFS(c.repo.Dir)); err != nil {
		return explain(localFile(c.repo.Path("")), err)
	}
	if !c.limits.Time.IsZero() {
		c.limits.Written = c.journal.WrittenBy(c.limits.Time)
	}
	return nil
}

func (c *chainSource) openStream(fetch *fetcher) error {
	if c.Manifest == nil {
		f := exit.Errorf(exit.Failure, "%s cannot be restored: it is unfinished, or its object complete is missing", c.path())
		if c.Damage != nil {
			f.Because("%s cannot be restored: %w", c.path(), c.Damage)
		}
		return f.Hint("see %s", c.statusCommand())
	}
	dir, err := fetch.tempDir()
	if err != nil {
		return err
	}
	c.base.path = filepath.Join(dir, chain.BaseName)
	bar := fetch.run.Progress("bytes read", c.Manifest.Base.Size)
	defer bar.Finish()
	reader := archive.Reader{
		Store: c.repo.Store, Chain: c.Chain, Manifest: c.Manifest, Identities: fetch.Identities,
		Progress: func(bytes int) { bar.SetCurrent(min(bar.Current()+int64(bytes), bar.Total())); fetch.moves() },
	}
	switch c.stream, err = reader.Open(fetch.context(), c.base.path); {
	case errors.Is(err, chain.ErrDamaged):
		return exit.Errorf(exit.Failure, "%s is corrupt: %w", c.path(), err).
			Hint("restore another chain; %s lists them", c.statusCommand())
	case err == nil:
		c.journal = c.stream.Journal
	}
	return err
}
