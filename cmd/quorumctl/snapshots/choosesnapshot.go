package snapshots

import (
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/series"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// foundSeries is the snapshots of `snapshot save --keep-last` in a directory or below a prefix.
type foundSeries struct {
	series.Series
	store objstore.Store
}

// findSeries returns nil if there is no series at name, or if name cannot be listed. The caller then reports why name is no snapshot.
func (f *fetcher) findSeries(name string) *foundSeries {
	store, err := f.Store(name)
	if err != nil {
		return nil
	}
	all, err := series.List(f.context(), store)
	if err != nil || len(all) == 0 {
		return nil
	}
	return &foundSeries{all, store}
}

// newest returns the path of the newest snapshot, unless an older one may have data that the newest has lost.
func (s foundSeries) newest() (string, error) {
	newest, rivals := s.Series[len(s.Series)-1], s.Rivals()
	if len(rivals) == 0 {
		return s.store.Path(newest.Name()), nil
	}
	f := exit.Errorf(exit.Failure, "the newest snapshot in %s may lack data that an older one has: the cluster lost its data, or was "+
		"reinstalled", s.store.Path(""))
	for _, rival := range rivals {
		f.Hint("for the earlier state, %s", s.offer(rival))
	}
	return "", f.Hint("for the newest state, %s", s.offer(newest))
}

func (s foundSeries) offer(one series.Snapshot) string {
	return fmt.Sprintf("with %s at revision %d, specify: %s", display.Count(one.Keys, "key"), one.Revision,
		shellword.Quote(s.store.Path(one.Name())))
}

// refuseLimits names the last snapshot before the point that only a continuous backup could restore.
func (s foundSeries) refuseLimits(l chain.Limits) error {
	f := exit.Errorf(exit.BadArgs, "%s has snapshots, but --time and --revision require a continuous backup", s.store.Path(""))
	for _, one := range slices.Backward(s.Series) {
		isLater := !l.Time.IsZero() && one.Time.After(l.Time)
		if !isLater && (l.Revision == 0 || one.Revision <= l.Revision) {
			return f.Hint("omit these flags; for the last snapshot before that point, %s", s.offer(one))
		}
	}
	return f.Hint("omit these flags; for the oldest snapshot, which is after that point, %s", s.offer(s.Series[0]))
}
