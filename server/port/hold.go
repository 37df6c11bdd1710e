package port

import (
	"context"
	"time"

	"golang.org/x/net/http2"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// heldFrames bounds the frames that are buffered during a hold.
const heldFrames = 32

// holdHandshake delays the server's first SETTINGS frame until hold ends. gRPC libraries use a connection only after that frame, so they send
// their calls to other members meanwhile. It returns earlier if the client does not wait for the frame, has marked its connection, or is gone.
//
// The connection keeps its place among those that have sent no request, so it yields to newer connections when no place is left. The frames
// that are read here remain in r for the next reader.
func holdHandshake(hold context.Context, r *recorder) {
	_ = r.conn.SetReadDeadline(time.Time{}) // a dead connection fails at the read
	interrupted := make(chan struct{})
	stop := context.AfterFunc(hold, func() {
		_ = r.conn.SetReadDeadline(time.Unix(1, 0))
		close(interrupted)
	})
	start := r.read
	skipHandshakeFrames(r)
	r.read = start
	if !stop() {
		<-interrupted // or it could overwrite the caller's next deadline
	}
}

// skipHandshakeFrames reads as long as the client sends only what a gRPC library sends before the server's SETTINGS. That includes pings.
func skipHandshakeFrames(r *recorder) {
	f := http2.NewFramer(nil, r)
	f.SetMaxReadFrameSize(sniffFrameBytes)
	for range heldFrames {
		frame, err := f.ReadFrame()
		if err != nil {
			return
		}
		switch frame := frame.(type) {
		case *http2.SettingsFrame:
			if value, _ := frame.Value(apiext.EarlyHandshakeSetting.ID); value == apiext.EarlyHandshakeSetting.Val {
				return
			}
		case *http2.HeadersFrame, *http2.GoAwayFrame:
			return
		}
	}
}
