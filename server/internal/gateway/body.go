package gateway

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/server/internal/limits"
)

// bodyLimiter sets a read deadline for the body of a request, and reserves memory for a large body before it is read: the decoder buffers
// the whole text before it builds the message. Streams of requests are exempt from both.
type bodyLimiter struct {
	next     http.Handler
	budget   *limits.Budget
	maxBytes int64
	timeout  time.Duration
}

func (l *bodyLimiter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !bidiPaths[r.URL.Path] && r.ContentLength != 0 {
		control := http.NewResponseController(w)
		_ = control.SetReadDeadline(time.Now().Add(l.timeout)) // fails for a WebSocket, which has no deadline
		// After the body, the deadline would cancel a call that waits for its response. An expired deadline stays, so later reads fail too.
		r.Body = &notifyingBody{ReadCloser: r.Body, atEOF: func() { _ = control.SetReadDeadline(time.Time{}) }}
		if size := l.size(r); size > limits.SmallBytes {
			_ = control.SetReadDeadline(time.Time{}) // the client does not cause this wait
			reservation, err := l.reserve(r, limits.InProcessCopies*size)
			_ = control.SetReadDeadline(time.Now().Add(l.timeout))
			if err != nil {
				http.Error(w, status.Convert(err).Message(), runtime.HTTPStatusFromCode(status.Code(err)))
				return
			}
			defer reservation.Release()
		}
	}
	l.next.ServeHTTP(w, r)
}

// sharedConnectionTimeout bounds the wait of a request on an HTTP/2 connection. Its unread body takes part of the connection's
// flow-control window, which the requests that hold the budget may need to finish.
const sharedConnectionTimeout = 10 * time.Second

func (l *bodyLimiter) reserve(r *http.Request, bytes int64) (*limits.Reservation, error) {
	if r.ProtoMajor < 2 {
		return l.budget.Reserve(r.Context(), bytes)
	}
	ctx, cancel := context.WithTimeout(r.Context(), sharedConnectionTimeout)
	defer cancel()
	reservation, err := l.budget.Reserve(ctx, bytes)
	if errors.Is(err, context.DeadlineExceeded) {
		err = l.budget.Refusal(bytes)
	}
	return reservation, err
}

// size returns the length of the body. A body of unknown length counts as empty if it is small, and as maxBytes otherwise.
func (l *bodyLimiter) size(r *http.Request) int64 {
	if r.ContentLength >= 0 {
		return min(r.ContentLength, l.maxBytes)
	}
	start := bufio.NewReaderSize(r.Body, limits.SmallBytes)
	_, err := start.Peek(limits.SmallBytes)
	r.Body = struct {
		io.Reader
		io.Closer
	}{start, r.Body}
	if err != nil {
		return 0
	}
	return l.maxBytes
}

// notifyingBody calls atEOF when the body has been read completely. It then keeps returning io.EOF: a JSON decoder reads again after its
// buffered values, and HTTP/1.1 may have closed the body by then.
type notifyingBody struct {
	io.ReadCloser
	atEOF func()
	ended bool
}

func (b *notifyingBody) Read(p []byte) (int, error) {
	if b.ended {
		return 0, io.EOF
	}
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		b.ended = true
		b.atEOF()
	}
	return n, err
}
