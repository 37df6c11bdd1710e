package objstore

// Error is a failed S3 operation.
type Error struct {
	Op   string // "open", "read", "write", "list" or "delete"
	URL  string
	Err  error  // one line that is the same for each attempt: it has no request ID, source port or object name
	Hint string // what the user can do, or ""
}

func (e *Error) Error() string { return e.Op + " " + e.URL + ": " + e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }
