// Package objstore reads and writes named objects in an S3 bucket or in a local directory. An object appears atomically, when its
// upload is committed, and is never modified in place.
package objstore

import (
	"context"
	"errors"
	"io"
)

// Store is a bucket with a key prefix, or a directory. Names are relative to it and separated by slashes. A Store is safe for
// concurrent use. It retries a failed request for a few seconds, and never waits forever for a server that has stopped responding.
type Store interface {
	// Create starts an upload of about sizeHint bytes. The upload ends with ctx.
	Create(ctx context.Context, name string, sizeHint int64) (Upload, error)
	// Open starts a download, and returns the size of the object. The reader returns io.EOF only after that many bytes, and fails
	// once ctx has ended. The error for a missing object matches fs.ErrNotExist.
	Open(ctx context.Context, name string) (content io.ReadCloser, size int64, err error)
	// List returns what is directly in dir, which is "" for the top level, ordered by name. A dir without objects is not an error.
	List(ctx context.Context, dir string) ([]Entry, error)
	// Delete removes an object. A missing object is not an error.
	Delete(ctx context.Context, name string) error
	// Path returns the URL or file name of an object as a user would type it. Path("") is the store itself.
	Path(name string) string
}

// Upload is an object that is being written. An existing object of the same name is unchanged until Commit.
type Upload interface {
	io.Writer
	// Commit publishes the object. If the response is lost, the object may be published although Commit fails.
	Commit() error
	// Abort discards the upload. It does nothing after a successful Commit, so it can be deferred.
	Abort()
}

// Entry is an object or a subdirectory.
type Entry struct {
	Name  string // without the directory
	Size  int64
	IsDir bool
}

// Error is a failed S3 operation.
type Error struct {
	Op   string // "open", "read", "write", "list" or "delete"
	URL  string
	Err  error  // one line that is the same for each attempt: it has no request ID, source port or object name
	Hint string // what the user can do, or ""
}

func (e *Error) Error() string { return e.Op + " " + e.URL + ": " + e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Causes of an [Error].
var (
	ErrUnreachable = errors.New("the S3 endpoint is unreachable")
	ErrDenied      = errors.New("access denied")
	ErrCredentials = errors.New("no valid S3 credentials")
	ErrExists      = errors.New("the object exists") // see WithoutReplacing
	ErrNoBucket    = errors.New("the bucket does not exist")
	ErrArchived    = errors.New("the object is archived") // in a storage class, such as Glacier, from which it cannot be read directly
)

// Put stores a small object.
func Put(ctx context.Context, s Store, name string, content []byte) error {
	upload, err := s.Create(ctx, name, int64(len(content)))
	if err != nil {
		return err
	}
	defer upload.Abort()
	if _, err := upload.Write(content); err != nil {
		return err
	}
	return upload.Commit()
}

// errFinished is the result of Write or Commit after Commit or Abort.
var errFinished = errors.New("the upload is already committed or aborted")
