package chain

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
)

// History gives the revisions of a chain one after the other, and the leases between them.
type History struct {
	stream *Stream // takes the place of the files if it is not nil
	fsys   fs.FS
	chain  Chain
	files  []int // still to come
	last   int64 // revision

	name   string // of the open file
	file   fs.File
	in     *Reader
	end    int64 // the first revision of the next file, which counts from there on
	broken error // what the open file ended with, if it is damaged
}

// GapError means that a revision is missing. Everything up to Last is there.
type GapError struct {
	Last, Next int64
	File       string // in which Next is; empty if nothing follows
	Before     error  // damage in an earlier file, which may be why; or nil
}

func (e *GapError) Error() string {
	text := fmt.Sprintf("revision %d is missing", e.Last+1)
	if e.File != "" {
		text += fmt.Sprintf(": %s continues with revision %d", e.File, e.Next)
	}
	if e.Before != nil {
		text += fmt.Sprintf("; the preceding error was: %v", e.Before)
	}
	return text
}

func (e *GapError) Unwrap() error { return e.Before }

// History reads the revisions after one that the chain's snapshot has.
func (c Chain) History(fsys fs.FS, after int64) (*History, error) {
	files, err := c.Files(fsys)
	if err != nil {
		return nil, err
	}
	return &History{fsys: fsys, chain: c, files: files, last: after}, nil
}

// Last is the newest revision so far.
func (h *History) Last() int64 { return h.last }

// Damage is what the newest file that was read ended with, if not with a whole record. A crash does that to the last file.
func (h *History) Damage() error { return h.broken }

// Next returns the next revision, or a lease that comes before it. A lease may come more than once. The error
// is io.EOF at the end of the chain, and a GapError where a revision is missing.
func (h *History) Next() (Record, error) {
	for {
		if h.in == nil {
			if err := h.open(); err != nil {
				return Record{}, err
			}
		}
		r, err := h.in.Next()
		number := r.Number()
		switch {
		case errors.Is(err, ErrDamaged):
			h.broken = fmt.Errorf("%s: %w", h.name, err)
			fallthrough
		case errors.Is(err, io.EOF), err == nil && number >= h.end:
			if err := h.Close(); err != nil {
				return Record{}, err
			}
		case err != nil:
			return Record{}, fmt.Errorf("%s: %w", h.name, err)
		case r.Lease != nil:
			return r, nil
		case number == h.last+1:
			h.last, h.broken = number, nil
			return r, nil
		case number > h.last:
			return Record{}, &GapError{Last: h.last, Next: number, File: h.name, Before: h.broken}
		}
	}
}

// Close closes the open file. To read to the end does the same.
func (h *History) Close() error {
	file := h.file
	if h.file, h.in = nil, nil; file == nil {
		return nil
	}
	return file.Close()
}

// open opens the next file that has records. The error is io.EOF if there is none.
func (h *History) open() error {
	for len(h.files) > 0 {
		number := h.files[0]
		h.files = h.files[1:]
		h.name = path.Join(h.chain.Name, RevsName(number))
		var err error
		if h.file, h.in, err = openRevs(h.fsys, h.name); err != nil {
			return err
		}
		if h.in != nil {
			next, err := h.chain.first(h.fsys, h.files)
			h.end = cmp.Or(next.Number(), math.MaxInt64)
			return err
		}
	}
	return io.EOF
}

// first returns the first revision in some files, or an empty record if they have none.
func (c Chain) first(fsys fs.FS, files []int) (first Record, err error) {
	for i := 0; i < len(files) && first.Revision == nil && err == nil; i++ {
		err = c.each(fsys, files[i], func(r Record) bool {
			if r.Revision != nil {
				first = r
			}
			return r.Revision == nil
		})
	}
	return first, err
}

// each calls visit with the sound records of a file until it returns false.
func (c Chain) each(fsys fs.FS, number int, visit func(Record) bool) (err error) {
	name := path.Join(c.Name, RevsName(number))
	file, in, err := openRevs(fsys, name)
	if in == nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	for {
		r, err := in.Next()
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, ErrDamaged):
			return nil
		case err != nil:
			return fmt.Errorf("%s: %w", name, err)
		case !visit(r):
			return nil
		}
	}
}

// openRevs returns nil for a file that has no records, or none that could be told.
func openRevs(fsys fs.FS, name string) (fs.File, *Reader, error) {
	file, err := fsys.Open(name)
	if err != nil {
		return nil, nil, err
	}
	in, err := NewReader(file)
	if err == nil {
		return file, in, nil
	}
	if errors.Is(err, io.EOF) || errors.Is(err, ErrDamaged) {
		return nil, nil, file.Close()
	}
	return nil, nil, errors.Join(fmt.Errorf("%s: %w", name, err), file.Close())
}

// Ends are the first and the last revision that the files of a chain have up to a limit, whatever is between them. Both are empty
// if there is none.
func (c Chain) Ends(fsys fs.FS, limit int64) (first, last Record, err error) {
	files, err := c.Files(fsys)
	if err == nil {
		first, err = c.first(fsys, files)
	}
	if first.Number() > limit {
		return Record{}, Record{}, err
	}
	for i := len(files) - 1; i >= 0 && last.Revision == nil && err == nil; i-- {
		err = c.each(fsys, files[i], func(r Record) bool {
			if r.Revision != nil && r.Number() <= limit {
				last = r
			}
			return r.Number() <= limit
		})
	}
	return first, last, err
}
