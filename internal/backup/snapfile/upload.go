package snapfile

import (
	"context"
	"io"
	"os"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
)

// Object is where Upload stores a snapshot.
type Object struct {
	Store      objstore.Store
	Name       string
	Recipients encryption.Recipients
	Sent       func(stored []byte) // called with each part of the stored bytes; may be nil
}

// Upload receives a snapshot into a new temporary file, which the caller deletes, and stores it as an object. The upload reads the file
// while it grows, so a slow bucket does not keep the server's snapshot open. The object is committed only after the snapshot has been
// verified and accepted. o.Received is called with the bytes that were passed to the upload, which is the slower part. The stream must end
// with ctx.
func Upload(ctx context.Context, begin func() (Stream, error), tempFile string, to Object, o Options) (saved Saved, err error) {
	o = o.withDefaults()
	progress, sent := o.Received, to.Sent
	o.Received = func(int) {}
	to.Sent = func(stored []byte) {
		if progress(len(stored)); sent != nil {
			sent(stored)
		}
	}
	file, err := os.OpenFile(tempFile, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return saved, err
	}
	defer file.Close()
	stream, err := begin()
	if err != nil {
		return saved, err
	}
	spool := &spool{file: file, grown: make(chan struct{}, 1), reserved: make(chan int64, 1), ended: make(chan struct{})}
	accepted := make(chan struct{})
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		if saved.Version, err = receive(ctx, stream, spool, o); err != nil {
			return err
		}
		close(spool.ended)
		if saved.Summary, err = verify(file, spool.size.Load()); err == nil && o.Accept != nil {
			err = o.Accept(saved.Summary)
		}
		if err == nil {
			close(accepted)
		}
		return err
	})
	g.Go(func() error { return to.send(ctx, spool, accepted) })
	err = g.Wait()
	return saved, err
}

// send uploads the content of a spool, and commits the object once accepted is closed.
func (to Object) send(ctx context.Context, from *spool, accepted <-chan struct{}) error {
	var size int64
	select {
	case size = <-from.reserved:
	case <-ctx.Done():
		return ctx.Err()
	}
	upload, err := to.Store.Create(ctx, to.Name, size)
	if err != nil {
		return err
	}
	defer upload.Abort()
	encrypter, err := to.Recipients.Encrypt(reportingWriter{upload, to.Sent})
	if err != nil {
		return err
	}
	if err := from.copyTo(ctx, encrypter); err != nil {
		return err
	}
	if err := encrypter.Close(); err != nil {
		return err
	}
	select {
	case <-accepted:
		return upload.Commit()
	case <-ctx.Done():
		return ctx.Err()
	}
}

type reportingWriter struct {
	to     io.Writer
	report func([]byte)
}

func (w reportingWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	w.report(p[:n])
	return n, err
}

// spool is a temporary file that one goroutine reads while another writes it.
type spool struct {
	file     *os.File
	size     atomic.Int64
	reserved chan int64    // receives the expected size
	grown    chan struct{} // signalled after a write
	ended    chan struct{} // closed after the last write
}

func (s *spool) reserve(bytes int64) error {
	err := Reserve(s.file, bytes)
	if err == nil {
		s.reserved <- bytes
	}
	return err
}

func (s *spool) Write(p []byte) (int, error) {
	n, err := s.file.WriteAt(p, s.size.Load())
	s.size.Add(int64(n))
	select {
	case s.grown <- struct{}{}:
	default:
	}
	return n, err
}

// copyTo copies the file until it has ended.
func (s *spool) copyTo(ctx context.Context, w io.Writer) error {
	buffer := make([]byte, partBytes)
	var copied int64
	for ended := false; !ended; {
		select {
		case <-s.grown:
		case <-s.ended:
			ended = true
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
