package archive

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/quorumkv/quorumkv/storage/chain"
)

// Stream is a chain whose segments are downloaded, verified and decrypted as they are read.
type Stream struct {
	*chain.Stream
	Close func() // ends the downloads
}

// Open writes the clear text of the snapshot to the file base, and returns the stream of the segments. The error matches
// [chain.ErrDamaged] if the snapshot is missing or changed.
func (r Reader) Open(ctx context.Context, base string) (*Stream, error) {
	if err := r.Identities.Match(r.Manifest.Recipients); err != nil {
		return nil, err
	}
	if err := r.readBase(ctx, func(stored io.Reader) error { return r.extractBase(base, stored) }); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	next := r.segments(ctx)
	return &Stream{r.Chain.NewStream(r.Manifest.Check(), func() (segment chain.Segment, err error) {
		id, stored, err := next()
		if err != nil {
			return segment, err
		}
		segment, err = decodeSegment(stored, r.Manifest.Encrypted(), r.Identities)
		return segment, asDamage(err, id.name)
	}), cancel}, nil
}

func (r Reader) extractBase(name string, from io.Reader) (err error) {
	if r.Manifest.Encrypted() {
		if from, err = r.Identities.Decrypt(from); err != nil {
			return err
		}
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, from)
	return errors.Join(err, file.Close())
}
