package snap

import (
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"go.etcd.io/raft/v3/raftpb"
)

// ErrWrongOffset is returned for a chunk that does not follow the last one: a duplicate, or one from after a gap.
// Nothing was taken; ask for Offset.
var ErrWrongOffset = errors.New("snapshot chunk has the wrong offset")

// mostTrailer is what may come behind the content.
const mostTrailer = maxConfBytes + footerSize

// Arrival verifies a snapshot while it comes in chunks, in order. It keeps nothing but what may be the trailer: only the last bytes
// tell where the content ended.
type Arrival struct {
	meta   Meta
	off    int64
	total  int64
	digest *xxhash.Digest // of what is certainly content
	end    []byte         // the rest
}

// Expect starts a snapshot of total bytes, trailer included.
func Expect(m Meta, total int64) (*Arrival, error) {
	if total < footerSize {
		return nil, fmt.Errorf("receive snapshot at index %d: %d bytes are too few for one", m.Index, total)
	}
	return &Arrival{meta: m, total: total, digest: xxhash.New()}, nil
}

// Offset is where the next chunk must start.
func (a *Arrival) Offset() int64 { return a.off }

// Chunk takes the bytes from off on.
func (a *Arrival) Chunk(off int64, data []byte) error {
	switch {
	case off != a.off:
		return fmt.Errorf("%w: %d instead of %d", ErrWrongOffset, off, a.off)
	case int64(len(data)) > a.total-off:
		return fmt.Errorf("snapshot chunk [%d,+%d) exceeds the file's %d bytes", off, len(data), a.total)
	}
	a.off += int64(len(data))
	content := min(max(a.total-mostTrailer-off, 0), int64(len(data)))
	_, _ = a.digest.Write(data[:content]) // never fails
	a.end = append(a.end, data[content:]...)
	return nil
}

// Finish returns how many of the bytes are content. The error matches ErrDamaged if the chunks do not make up the snapshot that was
// announced.
func (a *Arrival) Finish() (content int64, err error) {
	if a.off != a.total {
		return 0, fmt.Errorf("snapshot at index %d has %d of %d bytes", a.meta.Index, a.off, a.total)
	}
	damaged := func(err error) error {
		return fmt.Errorf("%w: received as index %d, term %d: %w", ErrDamaged, a.meta.Index, a.meta.Term, err)
	}
	footer := a.end[len(a.end)-footerSize:]
	t, hasConf, err := decodeFooter(footer, a.total)
	if err != nil {
		return 0, damaged(err)
	}
	rest := a.end[:t.content-(a.total-int64(len(a.end)))]
	if err := t.decodeConf(a.end[len(rest):len(a.end)-footerSize], footer, hasConf); err != nil {
		return 0, damaged(err)
	}
	_, _ = a.digest.Write(rest) // never fails
	if sum := a.digest.Sum64(); sum != t.sum {
		return 0, damaged(fmt.Errorf("its content has checksum %016x, its footer states %016x", sum, t.sum))
	}
	if !sameMeta(t.meta, a.meta) {
		return 0, damaged(fmt.Errorf("it holds index %d, term %d, %v; announced was %v", t.meta.Index, t.meta.Term, t.meta.ConfState,
			a.meta.ConfState))
	}
	return t.content, nil
}

// sameMeta takes no ConfState for an empty one.
func sameMeta(a, b Meta) bool {
	orEmpty := func(c *raftpb.ConfState) *raftpb.ConfState {
		if c == nil {
			return new(raftpb.ConfState)
		}
		return c
	}
	return a.Index == b.Index && a.Term == b.Term && proto.Equal(orEmpty(a.ConfState), orEmpty(b.ConfState))
}
