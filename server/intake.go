package server

import (
	"bufio"
	"io"
	"net/http"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/server/internal/limits"
)

// How long a request through HTTP may take to come: its headers, and then its body, unless that is a stream.
const (
	headerTimeout = 10 * time.Second
	bodyTimeout   = 2 * time.Minute
)

// intake gives the bodies of requests their time, and room beside other large requests before they are read: a body is kept as text
// until its end is found, and then decoded.
type intake struct {
	next    http.Handler
	budget  *limits.Budget
	largest int64
	timeout time.Duration
}

func (i *intake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !twoWay[r.URL.Path] && r.ContentLength != 0 {
		control := http.NewResponseController(w)
		_ = control.SetReadDeadline(time.Now().Add(i.timeout)) // a WebSocket has none, and waits for its client
		r.Body = &body{r.Body, func() { _ = control.SetReadDeadline(time.Time{}) }}
		if size := i.size(r); size > limits.SmallBytes {
			reservation, err := i.budget.Reserve(r.Context(), limits.InProcessCopies*size)
			if err != nil {
				http.Error(w, status.Convert(err).Message(), runtime.HTTPStatusFromCode(status.Code(err)))
				return
			}
			defer reservation.Release()
		}
	}
	i.next.ServeHTTP(w, r)
}

// size returns how long the body is. One that does not say is as large as any if it does not end soon.
func (i *intake) size(r *http.Request) int64 {
	if r.ContentLength >= 0 {
		return min(r.ContentLength, i.largest)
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
	return i.largest
}

// body tells when all of it has come: its deadline would otherwise end the call. When that has passed it stays, for who still reads.
type body struct {
	io.ReadCloser
	whole func()
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		b.whole()
	}
	return n, err
}
