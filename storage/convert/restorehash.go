package convert

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"io"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// RestoreHash is [RestoreHash] of the source.
func (s *Source) RestoreHash(bump int64) ([]byte, error) { return RestoreHash(s.file.File(), bump) }

// RestoreHash returns the SHA-256 of the bucket "key" as it is after etcd has restored the file. Members that were restored from the same
// snapshot with the same options have the same hash. A positive bump stands for the empty row that --bump-revision adds.
func RestoreHash(file io.ReaderAt, bump int64) ([]byte, error) {
	sum := sha256.New()
	var newest uint64
	var sizes []byte
	add := func(key, value []byte) error {
		if len(key) >= 8 {
			newest = binary.BigEndian.Uint64(key)
		}
		sizes = binary.AppendUvarint(binary.AppendUvarint(sizes[:0], uint64(len(key))), uint64(len(value)))
		sum.Write(sizes)
		sum.Write(key)
		sum.Write(value)
		return nil
	}
	err := backend.ReadRows(file, func(bucket []byte) backend.Row {
		if bytes.Equal(bucket, backend.Key) {
			return add
		}
		return nil
	})
	if err == nil && bump > 0 {
		main := append(binary.BigEndian.AppendUint64(nil, newest+uint64(bump)), '_')
		err = add(binary.BigEndian.AppendUint64(main, 0), nil)
	}
	if err != nil {
		return nil, ofFile(err)
	}
	return sum.Sum(nil), nil
}
