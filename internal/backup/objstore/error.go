package objstore

import "errors"

// ErrArchived is the cause of an [Error] for an object in a storage class, such as Glacier, from which it cannot be read directly.
var ErrArchived = errors.New("the object is archived")

// Error is a failed S3 operation.
type Error struct {
	Op   string // "open", "read", "write", "list" or "delete"
	URL  string
	Err  error  // one line that is the same for each attempt: it has no request ID, source port or object name
	Hint string // what the user can do, or ""
}

func (e *Error) Error() string { return e.Op + " " + e.URL + ": " + e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }
