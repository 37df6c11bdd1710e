package etcddir

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/env"
)

// readSnapFile reads the file of a snapshot. It returns nil if the file is missing or corrupt: etcd then uses an earlier snapshot too.
// The file is a protobuf message with 1, a CRC-32C, and 2, an encoded raftpb.Snapshot.
func readSnapFile(dir env.FS, p Position) (*raftpb.Snapshot, error) {
	name := fmt.Sprintf("%016x-%016x.snap", p.Term, p.Index)
	file, size, err := openFile(dir, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("open etcd's snapshot file: %w", err)
	}
	defer file.Close()
	content := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(file, 0, size), content); err != nil {
		return nil, fmt.Errorf("read etcd's snapshot file %s: %w", name, err)
	}
	var crc uint64
	var encoded []byte
	wellFormed := eachField(content, func(number protowire.Number, value uint64, data []byte) {
		switch number {
		case 1:
			crc = value
		case 2:
			encoded = data
		}
	})
	s := new(raftpb.Snapshot)
	if !wellFormed || crc != uint64(crc32.Checksum(encoded, castagnoli)) || proto.Unmarshal(encoded, s) != nil ||
		s.GetMetadata().GetIndex() != p.Index {
		return nil, nil
	}
	return s, nil
}
