package snapfile

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/convert"
)

const (
	// partBytes is the least that is written at a time.
	partBytes = 1 << 20
	// ahead is how many messages may wait.
	ahead = 64
)

// receive copies the stream into the file. While one part is written, the next is received and hashed.
func (s *spool) receive(ctx context.Context, stream Stream, o Options) (version string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	messages := make(chan arrival, ahead)
	go listen(ctx, stream, messages)
	var part []byte
	for first := true; ; first = false {
		var m arrival
		select {
		case m = <-messages:
		case <-time.After(o.Patience):
			m.err = fmt.Errorf("%w for %v", ErrSilent, o.Patience)
		case <-ctx.Done():
		}
		switch {
		case ctx.Err() != nil:
			return "", context.Cause(ctx)
		case m.err == io.EOF:
			return version, s.write(ctx, part, o.Patience)
		case m.err != nil:
			return "", m.err
		case first:
			total := int64(m.GetRemainingBytes()) + int64(len(m.GetBlob()))
			o.Began(total)
			if err := s.call(ctx, o.Patience, func() error { return reserve(s.file, total) }); err != nil {
				return "", err
			}
			s.reserved <- total
		}
		o.Received(len(m.GetBlob())) // not before the space is reserved
		version = cmp.Or(version, m.GetVersion())
		if part = append(part, m.GetBlob()...); len(part) >= partBytes {
			if err := s.write(ctx, part, o.Patience); err != nil {
				return "", err
			}
			part = part[:0]
		}
	}
}

// arrival is a message, or the error that ended the stream.
type arrival struct {
	*pb.SnapshotResponse
	err error
}

// listen forwards a stream until it ends, or ctx does. It forwards io.EOF only after a complete snapshot with the right checksum.
func listen(ctx context.Context, stream Stream, to chan<- arrival) {
	sum := trailing{hash: sha256.New()}
	for m := (arrival{}); m.err == nil; {
		remaining := m.GetRemainingBytes()
		switch m.SnapshotResponse, m.err = stream.Recv(); {
		case !errors.Is(m.err, io.EOF):
			sum.write(m.GetBlob())
		case remaining > 0:
			m.err = fmt.Errorf("%w: %d bytes are missing", ErrCutOff, remaining)
		default:
			m.err = cmp.Or(sum.check(), io.EOF)
		}
		select {
		case to <- m:
		case <-ctx.Done():
			return
		}
	}
}

// trailing hashes everything except the last bytes, which are the hash.
type trailing struct {
	hash hash.Hash
	last []byte // up to sha256.Size of the newest bytes
	size int64
}

func (t *trailing) write(p []byte) {
	t.size += int64(len(p))
	if n := min(len(t.last), len(t.last)+len(p)-sha256.Size); n > 0 {
		t.hash.Write(t.last[:n])
		t.last = append(t.last[:0], t.last[n:]...)
	}
	n := max(0, len(p)-sha256.Size)
	t.hash.Write(p[:n])
	t.last = append(t.last, p[n:]...)
}

func (t *trailing) check() error {
	switch {
	case !convert.HasSum(t.size):
		return fmt.Errorf("%w: received %d bytes and no SHA-256 checksum", ErrCutOff, t.size)
	case !bytes.Equal(t.hash.Sum(nil), t.last):
		return ErrChecksum
	}
	return nil
}
