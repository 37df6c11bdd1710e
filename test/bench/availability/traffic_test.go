package availability

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc/stats"
)

// traffic counts the bytes of the messages that a gRPC client sends, including retries.
type traffic struct{ sent atomic.Int64 }

func (t *traffic) HandleRPC(_ context.Context, s stats.RPCStats) {
	if message, ok := s.(*stats.OutPayload); ok {
		t.sent.Add(int64(message.WireLength))
	}
}

func (*traffic) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (*traffic) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*traffic) HandleConn(context.Context, stats.ConnStats)                       {}
