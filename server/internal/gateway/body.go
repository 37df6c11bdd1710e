package gateway

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/port"
)

// bodyLimiter reads the body of a request under a deadline, and reserves the memory for decoding and serving it. Streams of requests are
// exempt from both.
//
// What a request needs is known only when its text has arrived. So a large text is first admitted by a budget of its own, which bounds the
// text that waits for the request budget. A request never waits for a budget of which it holds a part, so requests cannot deadlock.
type bodyLimiter struct {
	next     http.Handler
	texts    *limits.Budget
	requests *limits.Budget
	maxBytes int64
	timeout  time.Duration
}

const (
	// smallRequestBytes is the memory that a request may take without a reservation.
	smallRequestBytes = limits.InProcessCopies * limits.SmallBytes
	// pieceShare is the divisor of the budget for texts that gives the first piece of a large body. At least that many bodies of unknown
	// length can arrive at the same time.
	pieceShare = 4
)

func (l *bodyLimiter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !bidiPaths[r.URL.Path] && r.ContentLength != 0 {
		body := &bufferedBody{ReadCloser: r.Body, control: http.NewResponseController(w), timeout: l.timeout}
		defer body.release()
		err := l.admit(r, body)
		l.report(r, body, err)
		if err != nil {
			body.startDeadline() // net/http may read the rest
			http.Error(w, status.Convert(err).Message(), runtime.HTTPStatusFromCode(status.Code(err)))
			return
		}
		r.Body = body
	}
	l.next.ServeHTTP(w, r)
}

// admit reads as much of the body as the decoder accepts, and reserves its memory. The reservation follows the text that has arrived, so a
// request that cannot fit is rejected before all of it is in memory.
func (l *bodyLimiter) admit(r *http.Request, body *bufferedBody) error {
	if r.ContentLength <= limits.SmallBytes {
		body.fill(limits.SmallBytes + 1)
	}
	if body.err != nil {
		return l.reserveRequest(r, body)
	}
	piece := min(max(l.texts.Size()/pieceShare, limits.SmallBytes), l.maxBytes)
	expected := piece
	if r.ContentLength > 0 {
		expected = min(r.ContentLength, l.maxBytes)
	}
	text, err := reserve(r, body, l.texts, expected)
	if err != nil {
		return err
	}
	defer text.Release()
	for ; body.err == nil && body.needs.length < l.maxBytes; piece = body.needs.length {
		body.fill(min(piece, l.maxBytes-body.needs.length))
		if err := l.reserveRequest(r, body); err != nil {
			return err
		}
	}
	body.startDeadline() // for what follows the longest text
	return nil
}

// report tells which guard, if any, has stopped admit. The decoder rejects a body that is late or too long.
func (l *bodyLimiter) report(r *http.Request, body *bufferedBody, admitErr error) {
	switch g, rejected := guards.Of(admitErr); {
	case rejected:
		port.ReportRequest(r, g, status.Convert(admitErr).Message())
	case errors.Is(body.err, os.ErrDeadlineExceeded):
		port.ReportRequest(r, guards.RequestTimeout, "the body is incomplete after "+l.timeout.String())
	case body.needs.length >= l.maxBytes:
		port.ReportRequest(r, guards.RequestSize, errTextTooLong(l.maxBytes).Error())
	}
}

// reserveRequest replaces the body's reservation with one for all that has arrived.
func (l *bodyLimiter) reserveRequest(r *http.Request, body *bufferedBody) (err error) {
	body.release()
	if bytes := body.needs.bytes(); bytes > smallRequestBytes {
		body.reservation, err = reserve(r, body, l.requests, bytes)
	}
	return err
}

// sharedConnectionTimeout bounds the wait of a request on an HTTP/2 connection. Its unread body takes part of the connection's
// flow-control window, which the requests that hold the budget may need to finish.
const sharedConnectionTimeout = 10 * time.Second

func reserve(r *http.Request, body *bufferedBody, budget *limits.Budget, bytes int64) (*limits.Reservation, error) {
	if r.ProtoMajor < 2 || body.err != nil {
		return budget.Reserve(r.Context(), bytes)
	}
	ctx, cancel := context.WithTimeout(r.Context(), sharedConnectionTimeout)
	defer cancel()
	reservation, err := budget.Reserve(ctx, bytes)
	if errors.Is(err, context.DeadlineExceeded) {
		err = budget.Refusal(bytes)
	}
	return reservation, err
}

// bufferedBody is a body that is read ahead of its decoder.
type bufferedBody struct {
	io.ReadCloser
	control *http.ResponseController
	timeout time.Duration // for each piece of the text; the client does not cause the waits between them

	text        net.Buffers
	err         error // that follows text; io.EOF at the end of the body
	needs       estimate
	reservation *limits.Reservation
}

// fill reads n more bytes, or up to the end of the body.
func (b *bufferedBody) fill(n int64) {
	b.startDeadline()
	piece, err := io.ReadAll(io.LimitReader(b.ReadCloser, n))
	if err == nil && int64(len(piece)) < n {
		err = io.EOF
	}
	if err == nil || errors.Is(err, io.EOF) { // an expired deadline stays, so that later reads fail too
		b.stopDeadline()
	}
	b.text, b.err = append(b.text, piece), err
	b.needs.add(piece)
}

// startDeadline does nothing after the body, where a deadline would cancel a call that waits for its response.
func (b *bufferedBody) startDeadline() {
	if b.err == nil {
		_ = b.control.SetReadDeadline(time.Now().Add(b.timeout)) // fails only on a closed connection, whose reads fail too
	}
}

func (b *bufferedBody) stopDeadline() { _ = b.control.SetReadDeadline(time.Time{}) }

func (b *bufferedBody) Read(p []byte) (n int, err error) {
	if n, _ = b.text.Read(p); n > 0 || len(p) == 0 {
		return n, nil
	}
	if b.err == nil {
		if n, b.err = b.ReadCloser.Read(p); errors.Is(b.err, io.EOF) {
			b.stopDeadline()
		}
	}
	return n, b.err
}

func (b *bufferedBody) release() {
	if b.reservation != nil {
		b.reservation.Release()
		b.reservation = nil
	}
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
