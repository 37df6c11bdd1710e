package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// output is a chain that a run writes. It outlives its keepers, so a lost connection costs neither the buffer nor the snapshot.
type output struct {
	*archive.Writer
	written bool  // by this run
	broken  error // why the chain cannot be continued, whatever the source
	leases  aliveLeases

	// One task runs in the background: it stores the snapshot of a new chain, or verifies the chain of an earlier run.
	stopTask func()
	taskDone chan struct{}
	taskErr  error // once taskDone is closed

	// These describe a new chain.
	member     string      // that sends the snapshot
	sole       bool        // no older chain was written when this one began
	firstCheck chain.Check // of the source after the snapshot had begun
}

func (o *output) startTask(ctx context.Context, task func(context.Context) error) {
	ctx, o.stopTask = context.WithCancel(ctx)
	o.taskDone = make(chan struct{})
	go func() {
		defer close(o.taskDone)
		o.taskErr = task(ctx)
	}()
}

// await returns the result of the task.
func (o *output) await(ctx context.Context) error {
	select {
	case <-o.taskDone:
		return o.taskErr
	case <-ctx.Done():
		return ctx.Err()
	}
}

// result is await without waiting.
func (o *output) result() (done bool, err error) {
	select {
	case <-o.taskDone:
		return true, o.taskErr
	default:
		return false, nil
	}
}

func (o *output) hasMark() bool { return o.Manifest().Revision != 0 }

// setCurrent replaces the chain that the run continues. o may be nil.
func (r *run) setCurrent(o *output) {
	if r.current != nil {
		r.current.stopTask()
		<-r.current.taskDone
	}
	if r.current = o; o != nil && o == r.pending {
		r.pending = nil
		r.Stats.FailedSnapshots.Store(0)
	}
}

// claim makes the newest complete chain of a cluster the current one, as soon as no other run writes it.
func (r *run) claim(ctx context.Context, src Source, cluster uint64) error {
	if r.current != nil && r.current.written && r.current.ClusterID == cluster {
		if err := r.checkOwner(ctx, r.current); errors.Is(err, ErrTakenOver) {
			return err
		}
		return nil // the keeper reports other errors, and buffers meanwhile
	}
	r.setCurrent(nil)
	if err := r.checkEncryption(ctx); err != nil {
		return err
	}
	h, ok, err := r.To.newest(ctx, cluster, Head.hasMark)
	if ok {
		h, ok, err = r.waitAsSpare(ctx, src, h)
	}
	if ok && h.Encrypted() { // another run has begun to encrypt during the wait
		if err := r.checkEncryption(ctx); err != nil {
			return err
		}
	}
	if !ok {
		return err
	}
	newest, _, err := r.To.newest(ctx, cluster, Head.wasComplete)
	if err != nil {
		return err
	}
	if newest.InFuture(r.now()) {
		r.Warn("%s is dated in the future, and later chains will be too; `quorumctl backup status` explains what to do", newest.Name)
	}
	o := new(output)
	if h.Archived {
		o.Writer = r.dest.Continue(h.Chain, *h.Manifest)
	} else if o.Writer, o.broken = r.dest.ContinuePlain(h.Head, h.Origin); o.broken != nil && !errors.Is(o.broken, chain.ErrDamaged) {
		return o.broken
	}
	switch recipients := o.Manifest().Recipients; {
	case newest.Name != h.Name:
		o.broken = fmt.Errorf("%s: %w", newest.Name, newest.Damage)
	case h.Archived == r.dest.Plain, !slices.Equal(slices.Sorted(slices.Values(recipients)), slices.Sorted(slices.Values(r.Recipients.Names))):
		o.broken = errors.New("the recipients have changed")
	}
	o.startTask(ctx, func(ctx context.Context) error { return r.verify(ctx, h, &o.leases) })
	r.setCurrent(o)
	return nil
}

// verify reads a chain that an earlier run has written, and adds its leases to alive. The keeper does not wait for that, because it can
// take as long as a snapshot.
func (r *run) verify(ctx context.Context, h Head, alive *aliveLeases) error {
	all, err := r.To.Examine(ctx, []Head{h}, ExamineOptions{untried: true})
	if err != nil && ctx.Err() == nil {
		if !h.Archived && !errors.Is(err, objstore.ErrUnreachable) { // a restore would fail to read the same file
			return err
		}
		r.Warn("%s is continued, but could not be verified: %v", h.Name, err)
	}
	if len(all) == 0 || ctx.Err() != nil {
		return nil
	}
	alive.set(true, all[0].leases...)
	return all[0].Damage
}

// create begins a chain. It has the ancestry of the current chain, as far as verdict, the result of their comparison, has proven it.
func (k *keeper) create(ctx context.Context, at source.Position, verdict error) (*output, error) {
	c, err := k.newChain(ctx, at.ClusterID)
	if err != nil {
		return nil, err
	}
	lineage, origin := "", c.Name
	if k.current != nil {
		before := k.current.Manifest()
		if lineage = before.Lineage; errors.Is(verdict, errDiverged) {
			lineage = c.Name
		} else if !errors.Is(verdict, errUnproven) {
			origin = before.Origin
		}
	}
	k.own.Store(c.Name, true)
	k.Stats.Chains.Add(1)
	return &output{Writer: k.dest.Create(c, lineage, origin, at.Revision), member: k.member}, nil
}

// newChain returns a chain that is later than the cluster's other chains, even if the clock was set back.
func (r *run) newChain(ctx context.Context, cluster uint64) (chain.Chain, error) {
	chains, err := r.To.List(ctx)
	began := r.now()
	for _, c := range chains {
		if earliest := c.Began.Add(time.Second); c.ClusterID == cluster && began.Before(earliest) {
			began = earliest
		}
	}
	if err != nil || !r.dest.Plain {
		return archive.NewChain(began, cluster), err
	}
	for ; ; began = began.Add(time.Second) {
		c := chain.New(began, cluster)
		if err := os.Mkdir(r.To.Path(c.Name), 0o700); err == nil {
			return c, atomicfile.SyncDir(r.To.Dir)
		} else if !errors.Is(err, fs.ErrExist) { // otherwise another run was quicker
			return c, err
		}
	}
}

// saveBase stores the snapshot of a new chain.
func (r *run) saveBase(ctx context.Context, o *output, stream snapfile.Stream) error {
	var size, stored int64
	leases, err := o.SaveBase(ctx, stream, snapfile.Options{
		Began: func(total int64) { size = total },
		Received: func(bytes int) {
			stored += int64(bytes)
			r.Progress(o.Chain, stored, size)
		},
	})
	o.leases.set(true, leases...)
	return err
}

// checkOwner fails if another run has continued a chain, or has completed a newer one.
func (r *run) checkOwner(ctx context.Context, o *output) error {
	newest, ok, err := r.To.newest(ctx, o.ClusterID, Head.hasMark)
	if _, own := r.own.Load(newest.Name); ok && newest.Name > o.Name && !own {
		return fmt.Errorf("%w: there is a newer chain, %s", ErrTakenOver, newest.Name)
	}
	if o.IsTakenOver(ctx) {
		return ErrTakenOver
	}
	return err
}

// salvage concludes a new chain whose keeper has ended, once its snapshot is stored or has failed. The source may never return, so the
// chain gets a mark if it is the only backup.
func (r *run) salvage(ctx context.Context) error {
	o := r.pending
	if o == nil {
		return nil
	}
	if done, err := o.result(); err != nil {
		return r.abandon(ctx, err)
	} else if !done {
		return nil
	}
	_, last := o.End()
	for _, c := range []chain.Check{last, o.firstCheck} {
		if o.sole && !o.hasMark() && o.Has(c) {
			if err := r.mark(ctx, o, c); err != nil {
				return err
			}
		}
	}
	if o.hasMark() {
		r.setCurrent(o)
	}
	return nil
}

// SnapshotError is a failed attempt to begin a chain.
type SnapshotError struct {
	Err   error
	Pause time.Duration // before the next attempt
}

func (e *SnapshotError) Error() string { return e.Err.Error() }
func (e *SnapshotError) Unwrap() error { return e.Err }

// abandon gives up a new chain, and postpones the next one: each attempt may transfer a whole snapshot.
func (r *run) abandon(ctx context.Context, err error) error {
	if source.IsDamage(err) && r.pending != nil { // another member may do
		r.damaged[r.pending.member] = time.Now().Add(beginAgain)
		err = fmt.Errorf("%s: %w", r.pending.member, err)
	}
	r.discard(ctx)
	if r.current != nil {
		r.reclaim(ctx, r.current.ClusterID, err)
	}
	pause := time.Second
	if failed := r.Stats.FailedSnapshots.Add(1); failed > 1 && !source.IsDamage(err) {
		pause = min(retryInterval<<min(2*failed-3, 10), beginAgain)
	}
	r.nextSnapshot = time.Now().Add(pause)
	return &SnapshotError{err, pause}
}

// discard deletes a new chain unless it has a mark. It ignores a failure: retention deletes the rest later.
func (r *run) discard(ctx context.Context) {
	o := r.pending
	if r.pending = nil; o == nil {
		return
	}
	o.stopTask()
	<-o.taskDone
	if !o.hasMark() && (r.Keep != Forever || r.To.Dir != "") {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), uploadLimit)
		defer cancel()
		// A write of the mark that seemed to fail may have succeeded, and a spare may have continued the chain since.
		if stored, err := r.To.Head(ctx, o.Chain); err == nil && !stored.wasComplete() {
			_ = r.delete(ctx, o.Chain, "it was not completed")
		}
	}
}

func (r *run) mark(ctx context.Context, o *output, c chain.Check) error {
	err := o.Publish(ctx, r.now(), c, false)
	if err == nil {
		r.worked.Store(true)
		r.stalls.Store(0)
		r.Stats.noteMark(chain.Mark{Revision: c.Revision, Time: c.Asked})
	}
	return err
}
