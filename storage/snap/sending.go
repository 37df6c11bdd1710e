package snap

import (
	"errors"
	"fmt"
	"io"

	"github.com/cespare/xxhash/v2"
)

// ErrPassed says that a part of a snapshot is not to be had a second time.
var ErrPassed = errors.New("this part of the snapshot was already sent and is no longer buffered")

// blockBytes is how much a Sending reads at once.
const blockBytes = 64 << 10

// Sending is a snapshot that is read while it is sent, and of which only the newest blocks are kept. Its source may change where nothing is in
// use, so each block is read once: that is what the receiver has, and the digest at the end covers. Its bytes are those of a snapshot's file.
type Sending struct {
	source  io.ReaderAt
	meta    Meta
	content int64 // bytes
	size    int64
	digest  *xxhash.Digest // of the content that was read
	trailer []byte         // once all content was read
	blocks  int64          // that were read
	newest  [][]byte       // block i is at i modulo the length
}

// Send begins a snapshot with so many bytes of content. At least the newest keep bytes that were read can be read
// again.
func Send(m Meta, source io.ReaderAt, content, keep int64) (*Sending, error) {
	end, err := trailer{meta: m, content: content}.encode()
	if err != nil {
		return nil, err
	}
	return &Sending{
		source: source, meta: m, content: content, size: content + int64(len(end)), digest: xxhash.New(),
		newest: make([][]byte, keep/blockBytes+2),
	}, nil
}

// Size is that of all, trailer included.
func (s *Sending) Size() int64 { return s.size }

// ReadAt fills p, which has at most the size that is kept. What comes before off is read first if it was not read yet. Whoever asks for a start
// that is not kept begins anew, with the source as it is now; of any other such part the error is ErrPassed.
func (s *Sending) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 || off > s.size {
		return 0, fmt.Errorf("offset %d in a snapshot of %d bytes", off, s.size)
	}
	end := min(off+int64(len(p)), s.size)
	kept := int64(len(s.newest))
	if off/blockBytes < s.blocks-kept {
		if off > 0 {
			return 0, fmt.Errorf("offset %d: %w", off, ErrPassed)
		}
		s.blocks, s.trailer = 0, nil
		s.digest.Reset()
	}
	for s.blocks*blockBytes < end {
		if err := s.readBlock(); err != nil {
			return 0, err
		}
	}
	n := 0
	for at := off; at < end; at = off + int64(n) {
		n += copy(p[n:end-off], s.newest[at/blockBytes%kept][at%blockBytes:])
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// readBlock reads the next block in place of the oldest.
func (s *Sending) readBlock() error {
	off := s.blocks * blockBytes
	place := &s.newest[s.blocks%int64(len(s.newest))]
	if *place == nil {
		*place = make([]byte, min(blockBytes, s.size))
	}
	b := (*place)[:min(blockBytes, s.size-off)]
	content := min(max(s.content-off, 0), int64(len(b)))
	if err := readAt(s.source, b[:content], off); err != nil {
		return fmt.Errorf("read snapshot at offset %d: %w", off, err)
	}
	_, _ = s.digest.Write(b[:content]) // never fails
	if s.trailer == nil && off+content == s.content {
		var err error
		if s.trailer, err = (trailer{meta: s.meta, content: s.content, sum: s.digest.Sum64()}).encode(); err != nil {
			return err
		}
	}
	if content < int64(len(b)) {
		copy(b[content:], s.trailer[off+content-s.content:])
	}
	s.blocks++
	return nil
}
