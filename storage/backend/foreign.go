package backend

import (
	"errors"
	"io"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

var (
	// ErrNoBolt says that a file is not a bbolt file.
	ErrNoBolt = boltfile.ErrNotBolt
	// ErrBusy says that another process has a file open for writing.
	ErrBusy = errors.New("another process is writing to the file")
	// ErrNewBolt says that a file has a format of bbolt that this build does not know.
	ErrNewBolt = boltfile.ErrUnknownVersion
)

// Foreign is an external bbolt file, such as a snapshot, that is open for reading. It is not a member's backend.
type Foreign struct{ db *DB }

// OpenForeign opens a file at an operating-system path. Something may follow bbolt's pages in it. The error matches ErrBusy if another
// process writes to the file.
func OpenForeign(path string) (*Foreign, error) {
	d, err := openReadOnly(path)
	if err != nil {
		d.abandon()
		if errors.Is(err, berrors.ErrTimeout) {
			return nil, ErrBusy
		}
		return nil, classify(err)
	}
	return &Foreign{d}, nil
}

// Read runs f in a read transaction. Memory that f gets from bbolt is valid only until f returns.
func (f *Foreign) Read(read func(tx *bbolt.Tx) error) error { return f.db.Read(read) }

// File is the open file itself, for [ReadRows].
func (f *Foreign) File() io.ReaderAt { return f.db.file }

// Close closes the file.
func (f *Foreign) Close() error { return f.db.Close() }

// Row receives the rows of a bucket in key order. Both slices are valid until it returns.
type Row = boltfile.Row

// ReadRows reads the rows of a bbolt file without mapping it, which is much faster for a single pass. enter returns the function that
// receives the rows of a bucket, or nil to skip the bucket. The error matches ErrDamaged, or is the error that a Row returned.
func ReadRows(file io.ReaderAt, enter func(bucket []byte) Row) error {
	return boltfile.ReadRows(file, enter)
}

// Extent returns the size of a bbolt file's pages in bytes, according to its current meta page. A truncated file is shorter. The error
// matches ErrNoBolt or ErrNewBolt, unless the file cannot be read.
func Extent(file io.ReaderAt) (bytes int64, err error) { return boltfile.Extent(file) }
