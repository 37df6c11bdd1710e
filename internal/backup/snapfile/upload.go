package snapfile

import (
	"cmp"
	"context"
	"io"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/progress"
)

// Object is where Upload stores a snapshot.
type Object struct {
	Store      objstore.Store
	Name       string
	Recipients encryption.Recipients
	Copy       io.Writer // also gets the stored bytes; may be nil
	// Later, if it is not nil, returns the Store, Name and Recipients for the accepted snapshot. The upload begins only then.
	Later func(Summary) Object
}

// Upload receives a snapshot into a new temporary file, which the caller deletes, and stores it as an object. The upload reads the file
// while it grows, so a slow bucket does not keep the server's snapshot open. The object is committed only after the snapshot has been
// verified and accepted. o.Received is called with the bytes that were passed to the upload, which is the slower part. The stream must end
// with ctx.
func Upload(ctx context.Context, begin func() (Stream, error), tempFile string, to Object, o Options) (saved Summary, err error) {
	o = o.withDefaults()
	to.Copy = io.MultiWriter(cmp.Or(to.Copy, io.Discard), progress.Writer(o.Received))
	o.Received = func(int) {}
	file, err := os.OpenFile(tempFile, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return saved, err
	}
	spool, accepted := newSpool(file), make(chan struct{})
	defer spool.call(context.WithoutCancel(ctx), o.Patience/10, file.Close)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		if saved, err = spool.fill(ctx, begin, o); err == nil {
			close(accepted)
		}
		return err
	})
	g.Go(func() error {
		if to.Later != nil {
			select {
			case <-accepted:
			case <-ctx.Done():
				return ctx.Err()
			}
			chosen := to.Later(saved)
			to.Store, to.Name, to.Recipients = chosen.Store, chosen.Name, chosen.Recipients
		}
		return to.send(ctx, spool, accepted)
	})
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
	encrypter, err := to.Recipients.Encrypt(io.MultiWriter(upload, to.Copy))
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
