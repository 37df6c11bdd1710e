package backup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"

	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// plainOutput appends to the files of a plain chain.
type plainOutput struct {
	dest    *plainDestination
	chain   chain.Chain
	earlier journalState
	files   int // the number of revision files that the chain has, as found by end

	*journalFile // set by start, as is revs
	revs         *writer
}

func (o *plainOutput) recorded() journalState { return o.earlier }

func (o *plainOutput) tempFile(name string) string {
	return filepath.Join(o.dest.folder.of(o.chain), name)
}

func (o *plainOutput) end(ctx context.Context) (e chainEnd, err error) {
	e.out = o
	folder := o.dest.folder
	before, known := o.dest.leftAs(o.chain)
	if !known { // another run wrote it, and its files may have been corrupted since
		state, err := folder.examine(ctx, o.chain, nil)
		if err != nil {
			return e, err
		}
		if state.Damage != nil {
			return e, fmt.Errorf("%w: %w", errUnfit, state.Damage)
		}
		before.synced = math.MaxInt64
	}
	if o.files, err = folder.settle(o.chain); err != nil {
		return e, err
	}
	if known && o.files != before.file {
		return e, ErrTakenOver
	}
	e.last, e.first, err = folder.end(o.chain, before.synced)
	if errors.Is(err, errNoEnd) || convert.IsContent(err) || errors.Is(err, chain.ErrNewer) {
		err = fmt.Errorf("%w: %w", errUnfit, err)
	}
	return e, err
}

func (o *plainOutput) start(last int64) (err error) {
	dir := o.dest.folder.of(o.chain)
	if o.revs, err = newWriter(dir, o.files+1, last); err != nil {
		return err
	}
	if o.journalFile, err = newJournalFile(dir, o.revs.number); err != nil {
		return errors.Join(err, o.closeRevisions())
	}
	return nil
}

func (o *plainOutput) saveBase(ctx context.Context, stream snapfile.Stream, options snapfile.Options) (int64, error) {
	saved, err := snapfile.Save(ctx, func() (snapfile.Stream, error) { return stream, nil }, o.dest.folder.base(o.chain), options)
	return saved.Revision, err
}

func (o *plainOutput) baseAuth() (chain.Auth, int64, error) {
	return convert.ReadAuth(o.dest.folder.base(o.chain))
}

func (o *plainOutput) append(_ context.Context, records ...chain.Record) error {
	return o.revs.append(records...)
}

func (o *plainOutput) revisions() (last, synced int64) { return o.revs.revisions() }

func (o *plainOutput) sync(context.Context) error {
	return errors.Join(o.revs.sync(), o.journalFile.sync())
}

func (o *plainOutput) mark(ctx context.Context, c chain.Check) error {
	if o.revs.superseded() {
		return ErrTakenOver
	}
	if err := errors.Join(o.journalFile.sync(), o.dest.checkOwner(ctx, o.chain)); err != nil {
		return err
	}
	mark := chain.Mark{Revision: c.Revision, Time: c.Asked}
	return writeFile(filepath.Join(o.dest.folder.of(o.chain), chain.CompleteName), []byte(mark.String()))
}

func (o *plainOutput) close(context.Context) error {
	return errors.Join(o.closeRevisions(), o.journalFile.close())
}

func (o *plainOutput) closeRevisions() error {
	err := o.revs.close()
	_, synced := o.revs.revisions()
	o.dest.leave(o.chain, left{o.revs.number, synced})
	return err
}

func (o *plainOutput) discardUnfinished(context.Context) error {
	if exists(o.dest.folder.base(o.chain)) {
		return nil
	}
	return o.dest.folder.remove(o.chain)
}
