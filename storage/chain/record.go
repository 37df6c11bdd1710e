package chain

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// Magic begins every .revs file.
const Magic = "QKVREVS1"

const (
	headBytes = 4 + 4
	metaBytes = 1 + 8

	kindRevision = 1
	kindLease    = 2
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrDamaged means that a file does not go on as it should. What came before is sound.
var ErrDamaged = errors.New("damaged")

// ErrNewer means that a file was written by a newer version.
var ErrNewer = errors.New("it was written by a newer version of quorumctl")

// Record is a revision or a lease, whichever is not nil.
type Record struct {
	Time     time.Time // at which it came, to the millisecond
	Revision *pb.WatchResponse
	Lease    *pb.LeaseGrantRequest
	// GuessedTTL is set for a lease that had ended when the backup looked it up.
	GuessedTTL bool
}

// Number is the revision of a record that has one, or 0.
func (r Record) Number() int64 {
	if events := r.Revision.GetEvents(); len(events) > 0 {
		return events[0].GetKv().GetModRevision()
	}
	return 0
}

// guessedField is a protobuf field that etcd does not define: number 1000, the varint 1. It follows a lease whose TTL is a guess.
const guessedField = "\xc0\x3e\x01"

// Append appends the record as a file has it.
func (r Record) Append(b []byte) ([]byte, error) {
	kind, content := byte(kindRevision), proto.Message(r.Revision)
	if r.Revision == nil {
		kind, content = kindLease, r.Lease
	}
	return appendFrame(b, kind, r.Time, func(b []byte) ([]byte, error) {
		b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(b, content)
		if r.GuessedTTL {
			b = append(b, guessedField...)
		}
		return b, err
	})
}

// frame is a record of any file of a chain, with its content still encoded.
type frame struct {
	kind    byte
	time    time.Time
	content []byte
}

func appendFrame(b []byte, kind byte, at time.Time, appendContent func([]byte) ([]byte, error)) ([]byte, error) {
	start := len(b)
	b = append(b, make([]byte, headBytes)...)
	b = binary.LittleEndian.AppendUint64(append(b, kind), uint64(at.UnixMilli()))
	whole, err := appendContent(b)
	if err != nil {
		return b[:start], fmt.Errorf("encode record: %w", err)
	}
	rest := whole[start+headBytes:]
	binary.LittleEndian.PutUint32(whole[start:], uint32(len(rest)))
	binary.LittleEndian.PutUint32(whole[start+4:], crc32.Checksum(rest, castagnoli))
	return whole, nil
}

// Reader reads the records of one file.
type Reader struct {
	in     *bufio.Reader
	offset int64 // of the record that was read last
	next   int64 // offset of the record after it
}

// NewReader reads the beginning of a file. The error matches io.EOF for one that is empty, as a crash may leave it.
func NewReader(r io.Reader) (*Reader, error) { return newReader(r, Magic) }

func newReader(r io.Reader, want string) (*Reader, error) {
	in := bufio.NewReaderSize(r, 64<<10)
	var magic [len(Magic)]byte
	if n, err := io.ReadFull(in, magic[:]); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) && string(magic[:n]) == want[:n] {
			err = io.EOF
		}
		return nil, err
	}
	switch {
	case string(magic[:]) == want:
		return &Reader{in: in, next: int64(len(want))}, nil
	case string(magic[:7]) == want[:7] && magic[7] > want[7]:
		return nil, ErrNewer
	}
	return nil, fmt.Errorf("not a revision file: %w", ErrDamaged)
}

// Next returns the next record. The error is io.EOF behind the last one, and matches ErrDamaged when something else follows.
func (r *Reader) Next() (Record, error) {
	f, err := r.frame()
	if err != nil {
		return Record{}, err
	}
	record := Record{Time: f.time}
	var content proto.Message
	switch f.kind {
	case kindRevision:
		record.Revision = &pb.WatchResponse{}
		content = record.Revision
	case kindLease:
		record.Lease = &pb.LeaseGrantRequest{}
		content = record.Lease
	default:
		return Record{}, fmt.Errorf("offset %d: unknown record kind %d: %w", r.offset, f.kind, ErrNewer)
	}
	if err := proto.Unmarshal(f.content, content); err != nil {
		return Record{}, r.damaged("%v", err)
	}
	if record.Lease == nil && record.Number() == 0 {
		return Record{}, r.damaged("a revision without changes")
	}
	if record.Lease != nil && string(record.Lease.ProtoReflect().GetUnknown()) == guessedField {
		record.GuessedTTL = true
		record.Lease.ProtoReflect().SetUnknown(nil)
	}
	return record, nil
}

// frame reads the next record and verifies its checksum.
func (r *Reader) frame() (frame, error) {
	r.offset = r.next
	var head [headBytes]byte
	if _, err := io.ReadFull(r.in, head[:]); err != nil {
		return frame{}, r.ended(err)
	}
	length := binary.LittleEndian.Uint32(head[:])
	if length < metaBytes {
		return frame{}, r.damaged("a record of %d bytes", length)
	}
	var content bytes.Buffer
	content.Grow(int(min(length, 16<<20)) + bytes.MinRead) // a corrupt length must not allocate more than the file has
	if _, err := io.CopyN(&content, r.in, int64(length)); err == io.EOF {
		return frame{}, r.ended(io.ErrUnexpectedEOF)
	} else if err != nil {
		return frame{}, r.ended(err)
	}
	rest := content.Bytes()
	if sum := binary.LittleEndian.Uint32(head[4:]); sum != crc32.Checksum(rest, castagnoli) {
		return frame{}, r.damaged("checksum")
	}
	r.next += headBytes + int64(length)
	return frame{rest[0], time.UnixMilli(int64(binary.LittleEndian.Uint64(rest[1:]))).UTC(), rest[metaBytes:]}, nil
}

// ended is the error for a file that ends where a record should go on. io.EOF is for one that ends between records.
func (r *Reader) ended(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return r.damaged("the record is truncated")
	}
	return err
}

func (r *Reader) damaged(format string, args ...any) error {
	return fmt.Errorf("offset %d: %s: %w", r.offset, fmt.Sprintf(format, args...), ErrDamaged)
}
