// Package compression compresses large requests in the Raft log and large values in the state file.
//
// A block has the S2 block format of github.com/klauspost/compress, which begins with the expanded length as a uvarint. Every release must
// expand the blocks of all earlier ones. Nothing may depend on the exact bytes of a block: they differ between CPU architectures and between
// versions of the library.
package compression

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
)

const (
	// MinBytes is the size from which data is worth compressing.
	MinBytes = 1 << 10
	// MaxBytes is the largest expanded length of a valid block, and therefore part of the format. Larger data is not compressed.
	MaxBytes = 16 << 20

	// minSavingDivisor: a block is used only if it saves an eighth.
	minSavingDivisor = 8
)

// ErrMalformed means that a block cannot be expanded.
var ErrMalformed = errors.New("malformed compressed data")

// scratch has the buffers of one call of Append.
type scratch struct{ block, expanded []byte }

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// Append appends prefix and the block for data to dst. It returns dst unchanged, and false, if data is too small, too large or does not
// shrink enough.
//
// The block replaces the only copy of data, so Append expands it once and also returns false if the result differs.
func Append(dst, prefix, data []byte) (_ []byte, ok bool) {
	//lint:ignore SA1019 members of earlier releases read only S2
	return appendWith(s2.Encode, dst, prefix, data)
}

func appendWith(encode func(dst, src []byte) []byte, dst, prefix, data []byte) (_ []byte, ok bool) {
	if len(data) < MinBytes || len(data) > MaxBytes {
		return dst, false
	}
	s := scratches.Get().(*scratch)
	defer scratches.Put(s)
	s.block = slices.Grow(s.block[:0], s2.MaxEncodedLen(len(data)))
	block := encode(s.block[:cap(s.block)], data)
	if len(prefix)+len(block) > len(data)-len(data)/minSavingDivisor {
		return dst, false
	}
	var err error
	if s.expanded, err = Expand(s.expanded[:0], block); err != nil || !bytes.Equal(s.expanded, data) {
		return dst, false
	}
	return append(append(slices.Grow(dst, len(prefix)+len(block)), prefix...), block...), true
}

// ExpandedLen returns the length of a block's data without expanding it.
func ExpandedLen(block []byte) (int, error) {
	n, err := s2.DecodedLen(block)
	if err != nil || n == 0 || n > MaxBytes {
		return 0, fmt.Errorf("%w: block of %d bytes has an invalid expanded length", ErrMalformed, len(block))
	}
	return n, nil
}

// Expand appends the data of a block to dst. It allocates only if dst lacks the capacity. After an error it returns dst.
func Expand(dst, block []byte) ([]byte, error) {
	n, err := ExpandedLen(block)
	if err != nil {
		return dst, err
	}
	start := len(dst)
	if dst == nil {
		dst = make([]byte, 0, n)
	}
	dst = slices.Grow(dst, n)
	if _, err := s2.Decode(dst[start:start+n:start+n], block); err != nil {
		return dst[:start], fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return dst[:start+n], nil
}
