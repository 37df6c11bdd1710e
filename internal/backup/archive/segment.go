package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
)

const (
	uncompressedMagic = "QKVSEGM1"
	segmentMagic      = "QKVSEGM2"
	// SegmentBytes is the size at which a segment should be stored, and after which a plain chain begins a new file.
	SegmentBytes = 16 << 20
)

// segment is the content of a segment: encoded records of package chain.
type segment struct{ journal, revisions []byte }

func (s segment) size() int { return len(s.journal) + len(s.revisions) }

// encode returns the bytes to store.
func (s segment) encode(to encryption.Recipients) ([]byte, error) {
	compressor, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, err
	}
	head := append(binary.LittleEndian.AppendUint32(nil, uint32(len(s.journal))), s.journal...)
	compressed := compressor.EncodeAll(s.revisions, compressor.EncodeAll(head, []byte(segmentMagic)))
	var stored bytes.Buffer
	w, err := to.Encrypt(&stored)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(compressed)
	err = errors.Join(err, w.Close())
	return stored.Bytes(), err
}

// decodeSegment splits the clear text of a segment.
func decodeSegment(data []byte) (s segment, ok bool) {
	if data, ok = bytes.CutPrefix(data, []byte(segmentMagic)); ok {
		// The limit leaves room for the largest revision that gRPC carries.
		decompressor, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(4<<30))
		if err == nil {
			defer decompressor.Close()
			data, err = decompressor.DecodeAll(data, nil)
		}
		ok = err == nil
	} else {
		data, ok = bytes.CutPrefix(data, []byte(uncompressedMagic))
	}
	if !ok || len(data) < 4 {
		return s, false
	}
	length, data := binary.LittleEndian.Uint32(data), data[4:]
	if int64(length) > int64(len(data)) {
		return s, false
	}
	return segment{data[:length], data[length:]}, true
}

func decryptAll(stored []byte, ids encryption.Identities) ([]byte, error) {
	r, err := ids.Decrypt(bytes.NewReader(stored))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}
