package backup

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	// retiredPerChain is above one because every restart adds a chain, and so does every day.
	retiredPerChain = 2
	// archiveStopLimit leaves time for the last check and the last uploads.
	archiveStopLimit = finishLimit + 3*uploadLimit
	// uploadLimit bounds each step of the uploads that follow the end of a keeper.
	uploadLimit = 5 * time.Second
)

// archiveDestination writes archived chains, to a bucket or encrypted to a directory. It continues only the chain that it has begun
// itself, from what it remembers of that chain, and waits as a spare while another run is active.
type archiveDestination struct {
	*Config
	tempDir string
	spare   spare

	mu      sync.Mutex
	current *archiveOutput // this run's newest complete chain; nil before the first, and after another run has taken over
	worked  bool           // a chain of this run has become complete
}

func (d *archiveDestination) stopLimit() time.Duration { return archiveStopLimit }

func (d *archiveDestination) own() *archiveOutput {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.current
}

// completed notes that a chain has a manifest.
func (d *archiveDestination) completed(o *archiveOutput) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == nil || o.chain.Name > d.current.chain.Name || o.chain.ClusterID != d.current.chain.ClusterID {
		d.current, d.worked = o, true
	}
}

func (d *archiveDestination) isOwn(h Head) bool {
	own := d.own()
	return own != nil && own.chain.Name == h.Name
}

// isFatal ends a run that has never worked because of its configuration. Later, the same errors may pass: credentials are rotated,
// and policies are corrected.
func (d *archiveDestination) isFatal(err error) bool {
	misconfigured := errors.Is(err, objstore.ErrDenied) || errors.Is(err, objstore.ErrCredentials) || errors.Is(err, objstore.ErrNoBucket)
	d.mu.Lock()
	defer d.mu.Unlock()
	return misconfigured && !d.worked
}

// probe also stores what could not be uploaded when the source was lost. The source may never return.
func (d *archiveDestination) probe(ctx context.Context, bytes int64) error {
	if own := d.own(); own != nil {
		if err := own.writer.Flush(ctx); err != nil {
			return err
		}
	}
	if _, err := d.To.List(ctx); err != nil {
		return err
	}
	return folder{d.tempDir}.probe(bytes)
}

func (d *archiveDestination) claim(ctx context.Context, cluster uint64) (Head, bool, error) {
	newest, ok, err := d.To.newest(ctx, cluster, Head.hasMark)
	if err != nil || ok && d.isOwn(newest) {
		return newest, ok, err
	}
	d.mu.Lock()
	d.current = nil // it may be deleted from now on, and must not get a manifest again
	d.mu.Unlock()
	if !ok {
		return newest, false, nil
	}
	return d.spare.wait(ctx, newest)
}

func (d *archiveDestination) reopen(h Head) (reopened, error) {
	if d.isOwn(h) {
		return d.own(), nil
	}
	return d.foreign(h), nil
}

func (d *archiveDestination) create(ctx context.Context, at source.Position, diverged bool) (chain.Chain, output, error) {
	began, err := d.To.startTime(ctx, at.ClusterID, d.now())
	if err != nil {
		return chain.Chain{}, nil, err
	}
	c := archive.NewChain(began, at.ClusterID)
	lineage, err := d.To.lineageOf(ctx, c, diverged)
	if err != nil {
		return c, nil, err
	}
	writer := archive.NewWriter(d.To.Store, c, lineage, d.Recipients, at.Revision)
	return c, &archiveOutput{dest: d, chain: c, writer: writer, uploading: semaphore.NewWeighted(1)}, nil
}

// retire only warns of a failure, because the backup may lack the permission to delete on purpose.
func (d *archiveDestination) retire(ctx context.Context, newest chain.Chain) ([]string, error) {
	retired, err := d.To.retire(ctx, newest, d.Keep, d.now(), retiredPerChain)
	if err != nil && ctx.Err() == nil {
		d.Warn("expired chains were not deleted, and the backup continues: %v. If a lifecycle rule deletes them, use --keep forever", err)
	}
	return retired, nil
}

// checkOwner fails if another run has completed a chain that is newer than c.
func (d *archiveDestination) checkOwner(ctx context.Context, c chain.Chain) error {
	newest, ok, err := d.To.newest(ctx, c.ClusterID, Head.hasMark)
	if ok && newest.Name > c.Name && !d.isOwn(newest) {
		return takenOver(newest)
	}
	return err
}

func (d *archiveDestination) close(ctx context.Context) error {
	own := d.own()
	if own == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), uploadLimit)
	defer cancel()
	if err := own.writer.Stop(ctx); err != nil {
		d.Warn("the last upload failed, so the latest revisions may be missing")
		return err
	}
	return nil
}
