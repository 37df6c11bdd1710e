package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

const (
	// MinInterval and MaxInterval bound Config.Interval. A mark uploads all that is buffered, so a longer interval would have no effect.
	MinInterval = syncInterval
	MaxInterval = markInterval
	// ownerCheckInterval is how often a run lists the chains to see whether another run has taken over.
	ownerCheckInterval = time.Minute
)

// archiveOutput writes an archived chain. It outlives its keeper, because it has all that the next keeper needs to continue the chain
// after a reconnect: nothing can be read back from an encrypted chain.
type archiveOutput struct {
	dest   *archiveDestination
	chain  chain.Chain
	writer *archive.Writer

	uploading    *semaphore.Weighted // held across retries; guards the next two fields
	flushed      time.Time
	ownerChecked time.Time

	mu           sync.Mutex // guards all below
	first        int64
	last         source.Revision // without events if none is known
	journal      journalState
	baseUsers    chain.Auth
	baseRevision int64
	complete     bool
}

func (o *archiveOutput) tempFile(name string) string {
	return filepath.Join(o.dest.tempDir, o.chain.Name+"-"+name)
}

func (o *archiveOutput) recorded() journalState {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.journal.last = o.writer.LastCheck()
	return o.journal
}

func (o *archiveOutput) end(context.Context) (chainEnd, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.last.Events) == 0 {
		return chainEnd{}, fmt.Errorf("%w: %w", errUnfit, errNoEnd)
	}
	return chainEnd{o.last, o.first, o}, nil
}

func (o *archiveOutput) start(last int64) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.first == 0 {
		o.first, o.last.Number, o.flushed = last, last, time.Now()
	}
	return nil
}

// saveBase keeps what it needs of the snapshot, and deletes the clear-text copy at once.
func (o *archiveOutput) saveBase(ctx context.Context, stream snapfile.Stream, options snapfile.Options) (int64, error) {
	temp := o.tempFile(chain.BaseName)
	defer os.Remove(temp)
	revision, err := o.writer.SaveBase(ctx, stream, temp, options)
	if err != nil {
		return 0, err
	}
	users, _, authErr := convert.ReadAuth(temp)
	number, events, err := convert.Newest(temp)
	if err := errors.Join(authErr, err); err != nil {
		return 0, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.baseUsers, o.baseRevision = users, revision
	if number >= o.last.Number {
		o.last = source.Revision{Number: number, Events: events}
	}
	return revision, nil
}

func (o *archiveOutput) baseAuth() (chain.Auth, int64, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.baseUsers, o.baseRevision, nil
}

func (o *archiveOutput) addCheck(c chain.Check) error  { return o.writer.AddCheck(c) }
func (o *archiveOutput) addLockout(at time.Time) error { return o.writer.AddLockout(at) }

func (o *archiveOutput) addAuth(at time.Time, a chain.Auth, snapshot int64) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	err := o.writer.AddAuth(at, a, snapshot)
	if err == nil {
		o.journal.noteAuth(a, snapshot)
	}
	return err
}

// append blocks while the buffer is full and cannot be uploaded, so the keeper stops reading the watch.
func (o *archiveOutput) append(ctx context.Context, records ...chain.Record) error {
	if err := o.writer.AddRevision(records...); err != nil {
		return err
	}
	o.mu.Lock()
	if r := records[len(records)-1]; r.Number() >= o.last.Number {
		o.last = source.Revision{Number: r.Number(), Events: r.Revision.GetEvents()}
	}
	o.mu.Unlock()
	isFull := func() bool { return o.writer.Buffered() >= fileBytes }
	if !isFull() { // without waiting for an upload
		return nil
	}
	return o.flushIf(ctx, isFull)
}

// revisions lets a mark cover everything, because mark uploads the buffer first.
func (o *archiveOutput) revisions() (last, markable int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.last.Number, o.last.Number
}

func (o *archiveOutput) sync(ctx context.Context) error {
	interval := o.dest.Interval - syncInterval/2 // the calls are not exactly a second apart
	if o.dest.Interval >= markInterval {
		interval = markInterval + 2*pollInterval // leave the upload to the mark that is about to follow
	}
	return o.flushIf(ctx, func() bool { return time.Since(o.flushed) >= interval })
}

func (o *archiveOutput) flushIf(ctx context.Context, due func() bool) error {
	if err := o.uploading.Acquire(ctx, 1); err != nil {
		return err
	}
	defer o.uploading.Release(1)
	if !due() {
		return nil
	}
	o.flushed = time.Now()
	return o.retry(ctx, o.writer.Flush)
}

func (o *archiveOutput) mark(ctx context.Context, c chain.Check) error {
	if err := o.uploading.Acquire(ctx, 1); err != nil {
		return err
	}
	defer o.uploading.Release(1)
	o.flushed = time.Now()
	err := o.retry(ctx, func(ctx context.Context) error {
		if time.Since(o.ownerChecked) >= ownerCheckInterval {
			if err := o.dest.checkOwner(ctx, o.chain); err != nil {
				return err
			}
			o.ownerChecked = time.Now()
		}
		return o.writer.Complete(ctx, c)
	})
	if err != nil {
		return err
	}
	o.mu.Lock()
	o.complete = true
	o.mu.Unlock()
	o.dest.completed(o)
	return nil
}

// retry repeats an upload until it succeeds. The keeper goes on meanwhile, so a short outage of the bucket leaves no gap.
func (o *archiveOutput) retry(ctx context.Context, upload func(context.Context) error) error {
	var reported string
	for pause := time.Second; ; pause = retryInterval {
		err := upload(ctx)
		switch {
		case err == nil && reported != "":
			o.dest.Report("%s is written again", o.chain.Name)
			return nil
		case err == nil, ctx.Err() != nil, errors.Is(err, ErrTakenOver), o.dest.isFatal(err):
			return err
		}
		o.dest.Stats.Failures.Add(1)
		if cause := causeOf(err); cause != reported {
			reported = cause
			o.dest.Trouble(err)
		}
		if sleep(ctx, pause) != nil {
			return err
		}
	}
}

func (o *archiveOutput) isComplete() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.complete
}

// close ignores a failed upload, which the destination repeats.
func (o *archiveOutput) close(ctx context.Context) error {
	if o.isComplete() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), uploadLimit)
		defer cancel()
		_ = o.writer.Flush(ctx)
	}
	return nil
}

// discardUnfinished ignores a failure: retention deletes the rest a day later.
func (o *archiveOutput) discardUnfinished(ctx context.Context) error {
	if !o.isComplete() && o.dest.Keep != Forever {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), uploadLimit)
		defer cancel()
		_ = archive.Delete(ctx, o.dest.To.Store, o.chain)
	}
	return nil
}
