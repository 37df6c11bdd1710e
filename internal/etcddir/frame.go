package etcddir

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// A WAL file is a sequence of frames, followed by zeros if space was preallocated. A frame is
//
//	8 bytes  little endian: the length of the record in the low 56 bits; if the top bit is set, the length of the padding in bits 56 to 58
//	record   protobuf: 1 type, 2 checksum, 3 data
//	padding  up to a multiple of 8 bytes
//
// The checksum is the CRC-32C of the data of all records so far, across files. Each file begins with a record that has the previous value.
const (
	recordMetadata = 1 + iota
	recordEntry
	recordHardState
	recordChecksum
	recordSnapshot
)

const (
	headerBytes = 8
	sectorBytes = 512
	bufferBytes = 256 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// walFile is an open WAL file.
type walFile struct {
	name string
	size int64
	data interface {
		io.ReaderAt
		io.Closer
	}
}

// cursor is the position of a frame, with the checksum of the records before it.
type cursor struct {
	file   *walFile
	offset int64
	crc    uint32
}

type record struct {
	kind uint64
	data []byte // valid until the next record is read
}

// badFrame is the error for a frame that cannot be read.
type badFrame struct {
	at     cursor
	reason string
	// torn says that an interrupted write can explain the frame: it is truncated or has a sector of zeros.
	torn bool
}

func (b *badFrame) Error() string {
	return fmt.Sprintf("WAL file %s has %s at offset %d", b.at.file.name, b.reason, b.at.offset)
}

// frameReader reads the records of one file. Its cursor is at the next frame.
type frameReader struct {
	cursor
	in    *bufio.Reader
	frame []byte
}

func newFrameReader(at cursor) *frameReader {
	rest := at.file.size - at.offset
	return &frameReader{cursor: at, in: bufio.NewReaderSize(io.NewSectionReader(at.file.data, at.offset, rest), int(min(rest, bufferBytes)))}
}

// next returns the next record. The error is io.EOF after the last record, a *badFrame, or an I/O error. The checksum record at the start of
// the file is not compared with the previous file: it sets r.crc.
func (r *frameReader) next() (record, error) {
	rest := r.file.size - r.offset
	if err := r.read(min(rest, headerBytes)); err != nil {
		return record{}, err
	}
	if isZero(r.frame) {
		return record{}, r.end()
	}
	if rest < headerBytes {
		return record{}, &badFrame{r.cursor, "a truncated record", true}
	}
	header := binary.LittleEndian.Uint64(r.frame)
	length := int64(header & (1<<56 - 1))
	padding := -length & 7
	switch flags := int64(header >> 56); {
	case padding == 0 && flags != 0, padding != 0 && flags != 0x80|padding:
		return record{}, &badFrame{r.cursor, "an invalid record length", false}
	case length+padding > rest-headerBytes:
		return record{}, &badFrame{r.cursor, "a truncated record", true}
	}
	if err := r.read(length + padding); err != nil {
		return record{}, err
	}
	rec, stored, ok := parseRecord(r.frame[:length])
	crc := crc32.Update(r.crc, castagnoli, rec.data)
	if r.offset == 0 && rec.kind == recordChecksum {
		crc = stored
	}
	if !ok || crc != stored {
		return record{}, &badFrame{r.cursor, "a record with a wrong checksum", hasZeroSector(r.frame[:length], r.offset+headerBytes)}
	}
	r.offset, r.crc = r.offset+headerBytes+length+padding, crc
	return rec, nil
}

// read fills r.frame with the next n bytes.
func (r *frameReader) read(n int64) error {
	r.frame = slices.Grow(r.frame[:0], int(n))[:n]
	_, err := io.ReadFull(r.in, r.frame)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF // the file has shrunk
	}
	if err != nil {
		return fmt.Errorf("read etcd's WAL file %s: %w", r.file.name, err)
	}
	return nil
}

// end returns io.EOF if only zeros follow a header of zeros.
func (r *frameReader) end() error {
	for rest := r.file.size - r.offset - headerBytes; rest > 0; rest -= bufferBytes {
		if err := r.read(min(rest, bufferBytes)); err != nil {
			return err
		}
		if !isZero(r.frame) {
			return &badFrame{r.cursor, "zeros in place of a record", true}
		}
	}
	return io.EOF
}

func parseRecord(b []byte) (rec record, crc uint32, ok bool) {
	known := true
	ok = eachField(b, func(number protowire.Number, value uint64, data []byte) {
		switch number {
		case 1:
			rec.kind = value
		case 2:
			crc = uint32(value)
		case 3:
			rec.data = data
		default:
			known = false
		}
	})
	return rec, crc, ok && known
}

// eachField calls visit with each field of a protobuf message, and reports whether the message is well formed. value is set for a varint,
// and data for a length-delimited field.
func eachField(message []byte, visit func(number protowire.Number, value uint64, data []byte)) bool {
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeTag(message)
		if n < 0 {
			return false
		}
		message = message[n:]
		var value uint64
		var data []byte
		switch kind {
		case protowire.VarintType:
			value, n = protowire.ConsumeVarint(message)
		case protowire.BytesType:
			data, n = protowire.ConsumeBytes(message)
		default:
			return false // etcd's messages have no other types
		}
		if n < 0 {
			return false
		}
		visit(number, value, data)
		message = message[n:]
	}
	return true
}

// hasZeroSector reports whether the part of b in any one sector is all zeros. b begins at offset in its file.
func hasZeroSector(b []byte, offset int64) bool {
	for len(b) > 0 {
		n := min(len(b), int(sectorBytes-offset%sectorBytes))
		if isZero(b[:n]) {
			return true
		}
		b, offset = b[n:], offset+int64(n)
	}
	return false
}

func isZero(b []byte) bool { return bytes.Count(b, []byte{0}) == len(b) }
