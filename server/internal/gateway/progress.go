package gateway

import (
	"net/http"
	"slices"

	"github.com/quorumkv/quorumkv/server/internal/limits"
)

// trackProgress tells the memory budget whether the response to an HTTP/2 request is being read. An HTTP/1.1 connection carries one
// request at a time, so its own progress suffices.
func trackProgress(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor >= 2 {
			ctx, progress := limits.WithProgress(r.Context())
			w, r = &progressWriter{w, progress}, r.WithContext(ctx)
		}
		next.ServeHTTP(w, r)
	})
}

type progressWriter struct {
	http.ResponseWriter
	progress *limits.Progress
}

func (w *progressWriter) Write(p []byte) (written int, err error) {
	for piece := range slices.Chunk(p, 2*limits.PieceBytes) {
		w.progress.Begin()
		n, err := w.ResponseWriter.Write(piece)
		w.progress.End()
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// FlushError is what [http.ResponseController.Flush] calls.
func (w *progressWriter) FlushError() error {
	w.progress.Begin()
	defer w.progress.End()
	return http.NewResponseController(w.ResponseWriter).Flush()
}
