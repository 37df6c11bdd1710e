package archive

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
)

const segmentMagic = "QKVSEGM1"

// segment is the content of a segment: encoded records of package chain.
type segment struct{ journal, revisions []byte }

func (s segment) size() int { return len(s.journal) + len(s.revisions) }

// encode returns the bytes to store.
func (s segment) encode(to encryption.Recipients) ([]byte, error) {
	stored := bytes.NewBuffer(make([]byte, 0, s.size()+s.size()/1000+4096))
	w, err := to.Encrypt(stored)
	if err != nil {
		return nil, err
	}
	head := binary.LittleEndian.AppendUint32([]byte(segmentMagic), uint32(len(s.journal)))
	for _, part := range [][]byte{head, s.journal, s.revisions} {
		if _, err := w.Write(part); err != nil {
			return nil, err
		}
	}
	err = w.Close()
	return stored.Bytes(), err
}

// decodeSegment splits the clear text of a segment.
func decodeSegment(data []byte) (s segment, ok bool) {
	data, ok = bytes.CutPrefix(data, []byte(segmentMagic))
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
