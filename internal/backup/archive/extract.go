package archive

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"os"

	"github.com/quorumkv/quorumkv/storage/chain"
)

// Stream is a chain whose segments are downloaded, verified and decrypted as they are read.
type Stream struct {
	*chain.Stream
	Close func() // ends the downloads
}

var errClosed = errors.New("the stream is closed")

// Open writes the clear text of the snapshot to the file base, and returns the stream of the segments. The error matches
// [chain.ErrDamaged] if the snapshot is missing or changed.
func (r Reader) Open(ctx context.Context, base string) (*Stream, error) {
	if err := r.Identities.Match(r.Manifest.Recipients); err != nil {
		return nil, err
	}
	var result Result
	var failed error
	pull, stop := iter.Pull(func(yield func(chain.Segment) bool) {
		result, failed = r.read(ctx, func(stored io.Reader) error { return r.extractBase(base, stored) }, func(stored []byte) error {
			segment, err := r.extractSegment(stored)
			if err == nil && !yield(segment) {
				return errClosed
			}
			return err
		})
	})
	first, ok := pull() // the snapshot is verified by then
	if !ok && (failed != nil || result.Last == 0) {
		return nil, cmp.Or(failed, result.Damage)
	}
	next := func() (segment chain.Segment, err error) {
		if ok {
			segment, first, ok = first, chain.Segment{}, false
			return segment, nil
		}
		if segment, more := pull(); more {
			return segment, nil
		}
		return segment, cmp.Or(failed, result.Damage, io.EOF)
	}
	return &Stream{r.Chain.NewStream(r.Manifest.Check(), next), stop}, nil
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

func (r Reader) extractSegment(data []byte) (_ chain.Segment, err error) {
	if r.Manifest.Encrypted() {
		if data, err = decryptAll(data, r.Identities); err != nil {
			return chain.Segment{}, err
		}
	}
	s, ok := decodeSegment(data)
	if !ok {
		return chain.Segment{}, chain.ErrDamaged
	}
	return chain.Segment{Journal: s.journal, Revisions: s.revisions}, nil
}
