package archive

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	uncompressedMagic = "QKVSEGM1"
	segmentMagic      = "QKVSEGM2"
	// SegmentBytes is the size at which a segment should be stored, and after which a plain chain begins a new file.
	SegmentBytes = 16 << 20
)

// encodeSegment returns the bytes to store.
func encodeSegment(s chain.Segment, to encryption.Recipients) ([]byte, error) {
	compressor, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, err
	}
	head := append(binary.LittleEndian.AppendUint32(nil, uint32(len(s.Journal))), s.Journal...)
	compressed := compressor.EncodeAll(s.Revisions, compressor.EncodeAll(head, []byte(segmentMagic)))
	var stored bytes.Buffer
	w, err := to.Encrypt(&stored)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(compressed)
	err = errors.Join(err, w.Close())
	return stored.Bytes(), err
}

// decodeSegment is the reverse of encodeSegment. It also reads version 1.
func decodeSegment(data []byte, encrypted bool, ids encryption.Identities) (s chain.Segment, err error) {
	if encrypted {
		var plain io.Reader
		if plain, err = ids.Decrypt(bytes.NewReader(data)); err == nil {
			data, err = io.ReadAll(plain)
		}
	}
	data, ok := bytes.CutPrefix(data, []byte(uncompressedMagic))
	if compressed, is := bytes.CutPrefix(data, []byte(segmentMagic)); is && !ok {
		// The limit leaves room for the largest revision that gRPC carries. The options are valid.
		decompressor, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(4<<30))
		defer decompressor.Close()
		var invalid error
		data, invalid = decompressor.DecodeAll(compressed, nil)
		ok = invalid == nil
	}
	if err != nil || !ok || len(data) < 4 || int64(binary.LittleEndian.Uint32(data)) > int64(len(data)-4) {
		return s, cmp.Or(err, chain.ErrDamaged)
	}
	end := 4 + int(binary.LittleEndian.Uint32(data))
	return chain.Segment{Journal: data[4:end], Revisions: data[end:]}, nil
}
