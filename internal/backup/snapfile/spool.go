package snapfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"golang.org/x/sync/errgroup"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// spool is the local file in which a snapshot is received and verified. Save then renames it, and Upload copies it while it grows.
type spool struct {
	file     *os.File
	writer   io.Writer  // appends to file
	durable  bool       // the file is synced during the verification
	busy     sync.Mutex // held by call, so that the file is not closed during a call that has timed out
	size     atomic.Int64
	reserved chan int64    // receives the expected size
	grown    chan struct{} // signalled after a write, and closed after the last one
}

func newSpool(file *os.File) *spool {
	return &spool{file: file, writer: file, reserved: make(chan int64, 1), grown: make(chan struct{}, 1)}
}

// slowest is the rate, in bytes per second, below which a file system counts as stuck.
const slowest = 8 << 20

// fill receives a snapshot. It succeeds if the snapshot is complete, can be restored, and is accepted.
func (s *spool) fill(ctx context.Context, begin func() (Stream, error), o Options) (Summary, error) {
	stream, err := begin()
	if err != nil {
		return Summary{}, err
	}
	var summary Summary
	if summary.Version, err = s.receive(ctx, stream, o); err != nil {
		return Summary{}, err
	}
	close(s.grown)
	limit := time.Duration(math.MaxInt64)
	if s.durable {
		limit = o.Patience + time.Duration(s.size.Load()/slowest)*time.Second
	}
	if err := s.call(ctx, limit, func() error { return s.verify(&summary) }); err != nil {
		return Summary{}, err
	}
	if o.Accept != nil {
		err = o.Accept(summary)
	}
	return summary, err
}

func (s *spool) write(ctx context.Context, p []byte, limit time.Duration) error {
	err := s.call(ctx, limit, func() error {
		n, err := s.writer.Write(p)
		s.size.Add(int64(n))
		return err
	})
	select {
	case s.grown <- struct{}{}:
	default:
	}
	return err
}

// call runs an operation on the file, and stops waiting for it after limit or when ctx ends.
func (s *spool) call(ctx context.Context, limit time.Duration, operation func() error) error {
	done := make(chan error, 1)
	go func() {
		s.busy.Lock()
		defer s.busy.Unlock()
		done <- operation()
	}()
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case err := <-done:
		return err
	case <-timer.C:
		return fmt.Errorf("%w for %v", ErrStuck, limit)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// reserve allocates disk space in advance, where the file system can, so that a full disk is reported before the transfer.
func reserve(f *os.File, bytes int64) error {
	err := fileutil.Preallocate(f, bytes, false)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG) {
		return &fs.PathError{Op: fmt.Sprintf("reserve %d MB for", bytes/1e6), Path: f.Name(), Err: err}
	}
	return nil // the first write reports other problems better
}

// verify runs a trial restore.
func (s *spool) verify(summary *Summary) error {
	var syncing errgroup.Group
	if s.durable {
		syncing.Go(s.file.Sync)
	}
	tried, err := convert.Try(s.file, env.InParallel)
	switch unsynced := syncing.Wait(); {
	case unsynced != nil: // data that the disk did not store may read as anything
		return unsynced
	case convert.IsContent(err):
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	case err == nil:
		summary.Revision, summary.Keys, summary.Size = tried.Revision(), int64(tried.Keys()), s.size.Load()
	}
	return err
}

// copyTo copies the file until its last write.
func (s *spool) copyTo(ctx context.Context, w io.Writer) error {
	buffer := make([]byte, partBytes)
	var copied int64
	for growing := true; growing; {
		select {
		case _, growing = <-s.grown:
		case <-ctx.Done():
			return ctx.Err()
		}
		n, err := io.CopyBuffer(w, io.NewSectionReader(s.file, copied, s.size.Load()-copied), buffer)
		if err != nil {
			return err
		}
		copied += n
	}
	return nil
}
