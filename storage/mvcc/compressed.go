package mvcc

import (
	"encoding/binary"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumkv/quorumkv/internal/wire/compression"
	"github.com/quorumkv/quorumkv/internal/wire/protofield"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// A row holds its pair either as etcd's bytes or in compressed form; the package comment has both formats. Only the file has the compressed
// form. The overlay, the index and every size that this package reports refer to etcd's bytes, so members agree on the sizes whichever
// rows each has compressed.
//
// The functions here take the content of a row, which is its value without the checksum, in either form.

// compressedMark is the first byte of a compressed row. No protobuf message begins with it.
const compressedMark = 0

func isCompressed(content []byte) bool { return len(content) > 0 && content[0] == compressedMark }

// appendCompressedRow is appendRowValue, but compresses a value that is worth it.
func appendCompressedRow(b, rowKey []byte, e *Event) []byte {
	kv := e.KV
	if len(kv.Value) < compression.MinBytes {
		return appendRowValue(b, rowKey, e)
	}
	fields := mvccpb.KeyValue{Key: kv.Key, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease}
	size := KeyValueSize(&fields)
	row := binary.AppendUvarint(append(b, compressedMark), uint64(size))
	row = binary.AppendUvarint(row, uint64(size-protofield.NumberSize(kv.Lease)))
	row, ok := compression.Append(AppendKeyValue(row, &fields), nil, kv.Value)
	if !ok {
		return appendRowValue(b, rowKey, e)
	}
	return appendChecksum(row, rowKey, len(b))
}

// compressedPair is the parsed content of a compressed row.
type compressedPair struct {
	fields     []byte // the encoded pair without its value
	valueAt    int    // the offset in fields at which the value belongs
	block      []byte
	valueBytes int // expanded
}

func parseCompressed(content []byte) (p compressedPair, err error) {
	size, n := binary.Uvarint(content[1:])
	rest := content[1+max(n, 0):]
	at, k := binary.Uvarint(rest)
	if n <= 0 || k <= 0 || at > size || size > uint64(len(rest)-k) {
		return p, fmt.Errorf("compressed row of %d bytes has an invalid header: %w", len(content), backend.ErrDamaged)
	}
	rest = rest[k:]
	p = compressedPair{fields: rest[:size:size], valueAt: int(at), block: rest[size:]}
	if p.valueBytes, err = compression.ExpandedLen(p.block); err != nil {
		return p, fmt.Errorf("%w: %w", err, backend.ErrDamaged)
	}
	return p, nil
}

// size is the length of what appendTo appends.
func (p *compressedPair) size() int { return len(p.fields) + 1 + protowire.SizeBytes(p.valueBytes) }

// appendTo appends etcd's bytes. It expands the value in place, and allocates only if b lacks the capacity.
func (p *compressedPair) appendTo(b []byte) ([]byte, error) {
	b = append(slices.Grow(b, p.size()), p.fields[:p.valueAt]...)
	b, err := compression.Expand(binary.AppendUvarint(append(b, tagValue), uint64(p.valueBytes)), p.block)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", err, backend.ErrDamaged)
	}
	return append(b, p.fields[p.valueAt:]...), nil
}

// pairSize returns the length of etcd's bytes for a row, without expanding it.
func pairSize(content []byte) (int, error) {
	if !isCompressed(content) {
		return len(content), nil
	}
	p, err := parseCompressed(content)
	return p.size(), err
}

// appendPair appends etcd's bytes for a row.
func appendPair(b, content []byte) ([]byte, error) {
	if !isCompressed(content) {
		return append(b, content...), nil
	}
	p, err := parseCompressed(content)
	if err != nil {
		return nil, err
	}
	return p.appendTo(b)
}

// expandPair returns etcd's bytes for a row: content itself, or its expansion in *buffer.
func expandPair(content []byte, buffer *[]byte) (pair []byte, err error) {
	if !isCompressed(content) {
		return content, nil
	}
	*buffer, err = appendPair((*buffer)[:0], content)
	return *buffer, err
}

// decodeFields is decodeKeyValue for a caller that does not need the value. It leaves a compressed value out, and also returns pairSize.
func decodeFields(content []byte, kv *mvccpb.KeyValue) (size int, err error) {
	if !isCompressed(content) {
		return len(content), decodeKeyValue(content, kv)
	}
	p, err := parseCompressed(content)
	if err != nil {
		return 0, err
	}
	return p.size(), decodeKeyValue(p.fields, kv)
}

// openCompressed verifies and parses the stored value of a compressed row that the index refers to.
func (w *coldRow) openCompressed(rowKey, stored []byte) (p compressedPair, err error) {
	content, err := openRowValue(rowKey, stored)
	if err != nil {
		return p, err
	}
	if p, err = parseCompressed(content); err == nil && p.size() != w.encodedBytes() {
		err = fmt.Errorf("row %v expands to %d bytes instead of %d: %w", w.revision(), p.size(), w.encodedBytes(), backend.ErrDamaged)
	}
	return p, err
}
