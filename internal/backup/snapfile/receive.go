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
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/convert"
)

// receive copies the stream into the file and compares the checksum at its end. While one part is written and hashed, the next comes.
func (s *spool) receive(ctx context.Context, stream Stream, o Options) (version string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	in := arrivals{messages: listen(ctx, stream), patience: o.Patience, received: o.Received}
	first, err := in.next(ctx)
	if err != nil {
		return "", err
	}
	total := int64(in.remaining) + int64(len(first))
	o.Began(total)
	if err := s.call(ctx, o.Patience, func() error { return Reserve(s.file, total) }); err != nil {
		return "", err
	}
	s.reserved <- total
	o.Received(len(first)) // only now: whoever is told may count on the room
	sum := trailing{hash: sha256.New()}
	for part := first; ; part = nil {
		if part, err = in.fill(ctx, part); err != nil {
			return "", err
		}
		hashed := make(chan struct{})
		go func() { sum.write(part); close(hashed) }()
		err := s.write(ctx, part, o.Patience)
		<-hashed
		switch {
		case err != nil:
			return "", err
		case in.ended && in.remaining > 0:
			return "", fmt.Errorf("%w: %d bytes are missing", ErrCutOff, in.remaining)
		case in.ended:
			return in.version, sum.check()
		}
	}
}

const (
	// partBytes is how much is written at a time, and some more: messages stay whole.
	partBytes = 1 << 20
	// ahead is how many messages may wait.
	ahead = 64
)

// arrival is a message, or why there is none.
type arrival struct {
	*pb.SnapshotResponse
	err error
}

// listen receives a stream until it ends, or ctx does.
func listen(ctx context.Context, stream Stream) <-chan arrival {
	messages := make(chan arrival, ahead)
	go func() {
		for {
			m, err := stream.Recv()
			select {
			case messages <- arrival{m, err}:
			case <-ctx.Done():
				return
			}
			if err != nil {
				return
			}
		}
	}()
	return messages
}

// arrivals makes parts of messages.
type arrivals struct {
	messages  <-chan arrival
	patience  time.Duration
	received  func(bytes int)
	version   string
	remaining uint64 // after the newest message
	ended     bool   // as it should, unless something remains
}

// fill adds messages to a part until it is large enough or the stream ends.
func (a *arrivals) fill(ctx context.Context, part []byte) ([]byte, error) {
	part = slices.Grow(part, partBytes+partBytes/8)
	for len(part) < partBytes && !a.ended {
		blob, err := a.next(ctx)
		if err != nil {
			return nil, err
		}
		a.received(len(blob))
		part = append(part, blob...)
	}
	return part, nil
}

// next awaits a message, and returns what is in it.
func (a *arrivals) next(ctx context.Context) (blob []byte, err error) {
	timer := time.NewTimer(a.patience)
	defer timer.Stop()
	var m arrival
	select {
	case m = <-a.messages:
		err = m.err
	case <-timer.C:
		err = fmt.Errorf("%w for %v", ErrSilent, a.patience)
	case <-ctx.Done():
	}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, io.EOF):
		a.ended = true
		return nil, nil
	case err != nil:
		return nil, err
	}
	blob, a.remaining = m.GetBlob(), m.GetRemainingBytes()
	a.version = cmp.Or(a.version, m.GetVersion())
	return blob, nil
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
