package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// plainDestination writes unencrypted chains to a directory. It continues the chain of another run, which then ends.
type plainDestination struct {
	*Config
	folder folder

	mu   sync.Mutex
	own  map[string]bool // names of the chains that this run has begun
	left map[string]left // by the name of a chain
}

// left is the state in which this run has closed a chain.
type left struct {
	file   int   // the newest
	synced int64 // the newest revision that is known to be on the disk. What a failing disk accepted later may be lost
}

func newPlainDestination(c *Config) *plainDestination {
	return &plainDestination{Config: c, folder: folder{c.To.Dir}, own: map[string]bool{}, left: map[string]left{}}
}

func (d *plainDestination) probe(_ context.Context, bytes int64) error { return d.folder.probe(bytes) }
func (d *plainDestination) isFatal(err error) bool                     { return errors.Is(err, ErrTakenOver) }
func (d *plainDestination) close(context.Context) error                { return nil }
func (d *plainDestination) stopLimit() time.Duration                   { return goodbye }

func (d *plainDestination) claim(ctx context.Context, cluster uint64) (Head, bool, error) {
	newest, ok, err := d.To.newest(ctx, cluster, Head.wasComplete)
	if ok && d.isSuperseded(newest.Chain) {
		return newest, false, takenOver(newest)
	}
	return newest, ok, err
}

func takenOver(by Head) error {
	return fmt.Errorf("%w: there is a newer chain, %s", ErrTakenOver, by.Name)
}

// isSuperseded reports whether another run has begun a chain after this one had written to the cluster's backup.
func (d *plainDestination) isSuperseded(newest chain.Chain) (wrote bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.left {
		if c, _ := chain.Parse(name); c.ClusterID == newest.ClusterID {
			if !newest.Began.After(c.Began) {
				return false
			}
			wrote = true
		}
	}
	return wrote
}

func (d *plainDestination) reopen(h Head) (reopened, error) {
	if h.Archived {
		return d.foreign(h), nil
	}
	j, err := h.Journal(d.folder.fs())
	if errors.Is(err, chain.ErrNewer) {
		return nil, fmt.Errorf("%w: %w", errUnfit, err)
	}
	if err != nil {
		return nil, err
	}
	state := journalState{last: j.Last(), snapshotAuth: j.HasSnapshotAuth(), savedAuth: j.SavedAuthRevision(math.MaxUint64)}
	return &plainOutput{dest: d, chain: h.Chain, earlier: state}, nil
}

func (d *plainDestination) create(ctx context.Context, at source.Position, diverged bool) (chain.Chain, output, error) {
	c, err := d.makeDir(ctx, at.ClusterID)
	if err != nil {
		return c, nil, err
	}
	d.mu.Lock()
	d.own[c.Name] = true
	d.mu.Unlock()
	lineage, err := d.To.lineageOf(ctx, c, diverged)
	if err == nil {
		err = writeFile(filepath.Join(d.folder.of(c), chain.LineageName), []byte(lineage))
	}
	if err != nil {
		return c, nil, errors.Join(err, d.folder.remove(c))
	}
	return c, &plainOutput{dest: d, chain: c}, nil
}

func (d *plainDestination) makeDir(ctx context.Context, cluster uint64) (chain.Chain, error) {
	began, err := d.To.startTime(ctx, cluster, d.now())
	if err != nil {
		return chain.Chain{}, err
	}
	for ; ; began = began.Add(time.Second) {
		c := chain.New(began, cluster)
		switch err := os.Mkdir(d.folder.of(c), 0o700); {
		case err == nil:
			return c, atomicfile.SyncDir(d.folder.path)
		case !errors.Is(err, fs.ErrExist): // otherwise another run was quicker
			return c, err
		}
	}
}

func (d *plainDestination) retire(ctx context.Context, newest chain.Chain) ([]string, error) {
	return d.To.retire(ctx, newest, d.Keep, d.now(), 1)
}

// checkOwner fails if another run has completed a chain that is newer than c.
func (d *plainDestination) checkOwner(ctx context.Context, c chain.Chain) error {
	newest, ok, err := d.To.newest(ctx, c.ClusterID, Head.wasComplete)
	d.mu.Lock()
	defer d.mu.Unlock()
	if ok && !d.own[newest.Name] && newest.Began.After(c.Began) {
		return takenOver(newest)
	}
	return err
}

func (d *plainDestination) leave(c chain.Chain, l left) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.left[c.Name] = l
}

func (d *plainDestination) leftAs(c chain.Chain) (l left, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l, ok = d.left[c.Name]
	return l, ok
}
