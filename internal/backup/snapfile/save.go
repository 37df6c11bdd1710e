package snapfile

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Errors of Save that say who is to blame. All others are the stream's or the file system's own.
var (
	// ErrCutOff means that the server ended the stream before the snapshot was complete.
	ErrCutOff = errors.New("the server ended the stream before the end of the snapshot")
	// ErrChecksum means that what arrived is not what the server read.
	ErrChecksum = errors.New("the received data does not match the SHA-256 checksum that the server sent")
	// ErrSilent means that the server sent nothing for too long.
	ErrSilent = errors.New("the server has sent nothing")
	// ErrStuck means that the file system took nothing for too long.
	ErrStuck = errors.New("the file system has not responded")
	// ErrBusy means that another run is writing to the same target.
	ErrBusy = errors.New("another run is writing this file")
	// ErrDamaged means that the server has sent all that it has, and no restore would take it.
	ErrDamaged = errors.New("the received snapshot cannot be restored")
)

// Patience is how long Save waits for one message or one write, unless it is told otherwise. A server may read all of its state
// before it sends the first message.
const Patience = 2 * time.Minute

// Stream is where a snapshot comes from: a pb.Maintenance_SnapshotClient.
type Stream interface {
	Recv() (*pb.SnapshotResponse, error)
}

// Options of Save. All may be left out.
type Options struct {
	Began    func(total int64)   // called with the first message, before there is known to be room: so many bytes will come
	Received func(bytes int)     // called with every part of them
	Accept   func(Summary) error // called before the file gets its name; an error discards the snapshot
	Name     func() string       // called by Save after Accept; the result replaces the last element of the path
	Patience time.Duration       // 0: Patience
}

func (o Options) withDefaults() Options {
	o.Patience = cmp.Or(o.Patience, Patience)
	if o.Began == nil {
		o.Began = func(int64) {}
	}
	if o.Received == nil {
		o.Received = func(int) {}
	}
	return o
}

// Summary says what a snapshot holds.
type Summary struct {
	Revision int64  // the newest that was given out, be it by a compaction
	Keys     int64  // that exist then
	Size     int64  // of the file
	Version  string // of the server's storage; empty from etcd before 3.6
}

// Save writes a snapshot to path. It asks for the stream when it has made sure that path can be written. The stream must end with
// ctx. After an error, path is as it was before.
func Save(ctx context.Context, begin func() (Stream, error), path string, o Options) (saved Summary, err error) {
	o = o.withDefaults()
	// An open that nobody waits for would keep the file locked against the next Save. So only one that hangs is left behind.
	opening, giveUp := context.WithCancelCause(context.WithoutCancel(ctx))
	defer giveUp(nil)
	defer context.AfterFunc(ctx, func() { time.AfterFunc(o.Patience/10, func() { giveUp(context.Cause(ctx)) }) })()
	t := &target{spool: newSpool(nil), path: path}
	if err := t.call(opening, o.Patience, t.open); err != nil {
		return saved, err
	}
	// A signal must not interrupt the rename or the cleanup. The cleanup may hang as well, if the file system caused the failure.
	final := context.WithoutCancel(ctx)
	if saved, err = t.fill(ctx, begin, o); err == nil {
		if o.Name != nil {
			t.path = filepath.Join(filepath.Dir(path), o.Name())
		}
		err = t.call(final, o.Patience, t.publish)
	}
	if err != nil {
		_ = t.call(final, o.Patience/10, t.abandon)
	}
	return saved, err
}
