package transport

import (
	"encoding/binary"
	"hash/crc32"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/wire/buffers"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Fields of peerpb.Message and of peerpb.SnapshotChunk.
const (
	fieldSnapshotChunk = 7
	fieldData          = 6
)

const (
	// largePiece is from how many bytes on a message may be worth the detour of decodePiece.
	largePiece = 64 << 10
	// mostAround is how much there may be before the data of a piece, and behind it.
	mostAround = 4 << 10
)

// decodePiece decodes a piece of a snapshot, if that is what the parts of a message are. Its data is copied once, into memory of
// [buffers.Pool], and checked on the way: proto.Unmarshal would need all parts in one place first, and then ask for as much memory as the
// whole state has, and clear all of it, one piece after the other. Whoever stores the piece gives its data back. What is damaged is not
// taken for a piece.
func decodePiece(parts mem.BufferSlice, m *peerpb.Message) bool {
	size := parts.Len() - crcBytes
	start := make([]byte, min(size, mostAround))
	copyRange(start, parts, 0)
	outer, ok := findField(start, fieldSnapshotChunk)
	if !ok || outer.value+outer.length > size {
		return false
	}
	inner, ok := findField(start[outer.value:min(len(start), outer.value+outer.length)], fieldData)
	from, to := outer.value+inner.value, outer.value+inner.value+inner.length
	behind := outer.value + outer.length - to
	if !ok || behind < 0 || size-to > mostAround {
		return false
	}
	end := make([]byte, size+crcBytes-to)
	copyRange(end, parts, to)
	data := buffers.Pool.Get(inner.length)
	c := &peerpb.SnapshotChunk{}
	if copyChecked(*data, parts, from) != binary.LittleEndian.Uint32(end[size-to:]) ||
		!unmarshalBoth(m, start[:outer.tag], end[behind:size-to]) || m.Body != nil ||
		!unmarshalBoth(c, start[outer.value:][:inner.tag], end[:behind]) || c.Data != nil {
		buffers.Pool.Put(data)
		return false
	}
	c.Data = *data
	m.Body = &peerpb.Message_SnapshotChunk{SnapshotChunk: c}
	return true
}

// field is where a field of bytes is in an encoded message: its tag, and its value.
type field struct{ tag, value, length int }

// findField finds a field by the start of a message, which may end in its value.
func findField(b []byte, number protowire.Number) (f field, ok bool) {
	for f.tag < len(b) {
		n, kind, size := protowire.ConsumeTag(b[f.tag:])
		if size < 0 {
			return f, false
		}
		if n == number && kind == protowire.BytesType {
			length, bytes := protowire.ConsumeVarint(b[f.tag+size:])
			f.value, f.length = f.tag+size+bytes, int(length)
			return f, bytes > 0 && length <= 1<<31
		}
		if _, _, size = protowire.ConsumeField(b[f.tag:]); size < 0 {
			return f, false
		}
		f.tag += size
	}
	return f, false
}

// unmarshalBoth decodes a message of which a part in the middle was taken out.
func unmarshalBoth(m proto.Message, before, behind []byte) bool {
	o := proto.UnmarshalOptions{Merge: true}
	return o.Unmarshal(before, m) == nil && o.Unmarshal(behind, m) == nil
}

// copyRange fills b with what the parts have from an offset on.
func copyRange(b []byte, parts mem.BufferSlice, from int) {
	for _, part := range parts {
		p := part.ReadOnlyData()
		if from < len(p) {
			b = b[copy(b, p[from:]):]
		}
		from = max(0, from-len(p))
	}
}

// copyChecked is copyRange that returns the checksum of the whole message. Each part is in the processor's cache for the second use.
func copyChecked(b []byte, parts mem.BufferSlice, from int) (sum uint32) {
	rest := parts.Len() - crcBytes
	for _, part := range parts {
		p := part.ReadOnlyData()
		if from < len(p) {
			b = b[copy(b, p[from:]):]
		}
		from = max(0, from-len(p))
		sum = crc32.Update(sum, castagnoli, p[:min(len(p), rest)])
		rest -= min(len(p), rest)
	}
	return sum
}
