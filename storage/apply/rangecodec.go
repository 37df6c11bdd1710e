package apply

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/wire/protofield"
)

// Protobuf tags (field number << 3 | wire type) of the RangeRequest fields that DecodeRange knows.
const (
	tagRangeKey          = 1<<3 | 2
	tagRangeEnd          = 2<<3 | 2
	tagRangeLimit        = 3 << 3
	tagRangeRevision     = 4 << 3
	tagRangeSerializable = 7 << 3
	tagRangeKeysOnly     = 8 << 3
	tagRangeCountOnly    = 9 << 3
)

// DecodeRange fills r, which must be zero, from an encoded RangeRequest; the keys alias message. It reports false if the message has a
// field that it does not know, such as a sort order or a filter. The content of r is then undefined, and the caller decodes the message
// with the protobuf library.
func DecodeRange(message []byte, r *pb.RangeRequest) bool {
	return protofield.Each(message, func(f protofield.Field) bool {
		switch f.Tag {
		case tagRangeKey:
			r.Key = f.Bytes
			return len(f.Bytes) > 0
		case tagRangeEnd:
			r.RangeEnd = f.Bytes
			return len(f.Bytes) > 0
		case tagRangeLimit:
			r.Limit = int64(f.Number)
		case tagRangeRevision:
			r.Revision = int64(f.Number)
		case tagRangeSerializable:
			r.Serializable = f.Number != 0
		case tagRangeKeysOnly:
			r.KeysOnly = f.Number != 0
		case tagRangeCountOnly:
			r.CountOnly = f.Number != 0
		default:
			return false
		}
		return true
	})
}
