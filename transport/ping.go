package transport

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// ping measures the round trip, and cuts all streams to the peer when an answer stays out.
func (s *sender) ping(ctx context.Context, conn *grpc.ClientConn) error {
	client, every := peerpb.NewPeerClient(conn), s.t.timing.pingEvery
	for {
		start := time.Now()
		call, cancel := context.WithTimeout(ctx, s.t.timing.pingTimeout)
		resp, err := s.pingOnce(call, client, &peerpb.PingRequest{})
		cancel()
		switch {
		case err == nil:
			took := time.Since(start)
			s.peer.metrics.roundTrip.Observe(took.Seconds())
			if s.t.cfg.RoundTrip != nil {
				s.t.cfg.RoundTrip(s.peer.id, took)
			}
			if s.t.cfg.Pinged != nil {
				s.t.cfg.Pinged(s.peer.id, took, resp.GetReport())
			}
		case status.Code(err) == codes.DeadlineExceeded:
			err = fmt.Errorf("no response to a ping for %s", s.t.timing.pingTimeout)
			s.peer.cut(err)
			return err
		default:
			return err
		}
		if !pause(ctx, every, nil) {
			return context.Cause(ctx)
		}
	}
}

func (s *sender) pingOnce(ctx context.Context, client peerpb.PeerClient, r *peerpb.PingRequest) (*peerpb.PingResponse, error) {
	if err := s.t.awaitFaults(ctx, s.peer.id, fault.Out); err != nil {
		return nil, err
	}
	var trailer metadata.MD
	resp, err := client.Ping(metadata.AppendToOutgoingContext(ctx, keyFrom, label(s.t.cfg.MemberID)), r, grpc.Trailer(&trailer))
	if err == nil {
		s.peer.clock.Store(parseClock(trailer))
	}
	return resp, err
}

// Ping answers at once, unless a drill has cut the link on which it came. Who calls is only of interest then, and need
// not be proved: members of older versions do not say it.
func (s *service) Ping(ctx context.Context, r *peerpb.PingRequest) (*peerpb.PingResponse, error) {
	if s.t.cfg.Faults.Active() {
		md, _ := metadata.FromIncomingContext(ctx)
		from, _ := strconv.ParseUint(first(md, keyFrom), 16, 64) // 0, which is nobody, if it does not say
		if err := s.t.awaitFaults(ctx, from, fault.In); err != nil {
			return nil, err
		}
	}
	resp := &peerpb.PingResponse{}
	if (r.GetCompactRevision() > 0 || r.GetMovesWatches()) && s.t.cfg.Respond != nil {
		resp = s.t.cfg.Respond(ctx, r)
	}
	if s.t.cfg.Report != nil {
		resp.Report = s.t.cfg.Report()
	}
	return resp, s.t.sendClock(ctx)
}

// AskMajority sends a request to the given members, which may include this one. It returns the responses of the first majority, or nil if
// ctx ends before that.
func (t *Transport) AskMajority(ctx context.Context, members []uint64, r *peerpb.PingRequest) (responses []*peerpb.PingResponse) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan *peerpb.PingResponse, len(members))
	for _, id := range members {
		go func() { results <- t.deliver(ctx, id, r) }()
	}
	for range members {
		if resp := <-results; resp != nil {
			if responses = append(responses, resp); len(responses) > len(members)/2 {
				return responses
			}
		}
	}
	return nil
}

// deliver repeats a ping until the member responds. It returns nil if ctx ends first, or if the member is no peer.
func (t *Transport) deliver(ctx context.Context, id uint64, r *peerpb.PingRequest) *peerpb.PingResponse {
	const retryDelay = 10 * time.Millisecond
	if id == t.cfg.MemberID && t.cfg.Respond != nil {
		return t.cfg.Respond(ctx, r)
	}
	for p := (*t.peers.Load())[id]; p != nil && ctx.Err() == nil && p.ctx.Err() == nil; pause(ctx, retryDelay, nil) {
		if conn := p.conns[control].Load(); conn != nil {
			if resp, err := p.senders[control].pingOnce(ctx, peerpb.NewPeerClient(conn), r); err == nil {
				return resp
			}
		}
	}
	return nil
}
