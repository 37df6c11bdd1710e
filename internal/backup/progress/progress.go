// Package progress makes long reads observable and interruptible.
package progress

import (
	"context"
	"io"
)

// Reader returns a reader that calls report, unless that is nil, with the size of each read from r. It fails once ctx has ended.
func Reader(ctx context.Context, r io.Reader, report func(bytes int)) io.Reader {
	return reader{ctx, r, report}
}

type reader struct {
	ctx    context.Context
	from   io.Reader
	report func(int)
}

func (r reader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.from.Read(p)
	if r.report != nil {
		r.report(n)
	}
	return n, err
}
