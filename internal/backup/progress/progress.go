// Package progress makes long transfers observable and interruptible.
package progress

import (
	"context"
	"os"
)

// Writer discards data, and is called with the size of each write unless it is nil.
type Writer func(bytes int)

func (report Writer) Write(p []byte) (int, error) {
	if report != nil {
		report(len(p))
	}
	return len(p), nil
}

// File is a file whose ReadAt calls Moves, and fails once Ctx has ended.
type File struct {
	*os.File
	Ctx   context.Context
	Moves func()
}

func (f File) ReadAt(p []byte, offset int64) (int, error) {
	if err := f.Ctx.Err(); err != nil {
		return 0, err
	}
	f.Moves()
	return f.File.ReadAt(p, offset)
}
