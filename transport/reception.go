package transport

import (
	"bytes"
	"context"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Reception takes processes that want to become members into the cluster. Its methods are called from anywhere, several at a time. Errors
// are statuses for the caller.
type Reception interface {
	// Introduce tells a newcomer who the members are. It answers at all of its URLs.
	Introduce(ctx context.Context, q *peerpb.IntroduceRequest) (*peerpb.IntroduceResponse, error)
	// Join makes a newcomer a member.
	Join(ctx context.Context, q *peerpb.JoinRequest) error
	// Found says whether a newcomer may be one of those that found the cluster.
	Found(ctx context.Context, q *peerpb.FoundRequest) error
}

// maxIntroducing newcomers are called back at a time: each may cost maxURLs connections.
const maxIntroducing = 8

var errNoReception = status.Error(codes.Unimplemented, "this member does not accept join requests")

// Introduce first makes sure that the caller, and nobody else, is where it says. A member with a wrong URL would be deaf.
func (s *service) Introduce(ctx context.Context, q *peerpb.IntroduceRequest) (*peerpb.IntroduceResponse, error) {
	if s.t.cfg.Reception == nil {
		return nil, errNoReception
	}
	if err := s.t.limitCallbacks(func() error { return s.t.callBack(ctx, q) }); err != nil {
		return nil, err
	}
	response, err := s.t.cfg.Reception.Introduce(ctx, q)
	if err != nil {
		return nil, err
	}
	response.Supersedes = s.t.cfg.Supersedes
	return response, nil
}

func (s *service) Join(ctx context.Context, q *peerpb.JoinRequest) (*peerpb.JoinResponse, error) {
	if s.t.cfg.Reception == nil {
		return nil, errNoReception
	}
	addresses, err := parseOwnURLs(q.GetPeerUrls())
	if md, _ := metadata.FromIncomingContext(ctx); err == nil && !announcesRelease(md) {
		err = s.t.limitCallbacks(func() error { return s.t.checkJoiner(ctx, addresses[0]) })
	}
	if err != nil {
		return nil, err
	}
	return &peerpb.JoinResponse{}, s.t.cfg.Reception.Join(ctx, q)
}

func (s *service) Found(ctx context.Context, q *peerpb.FoundRequest) (*peerpb.FoundResponse, error) {
	if s.t.cfg.Reception == nil {
		return nil, errNoReception
	}
	return &peerpb.FoundResponse{}, s.t.cfg.Reception.Found(ctx, q)
}

// limitCallbacks runs a callback, unless maxIntroducing are running.
func (t *Transport) limitCallbacks(callback func() error) error {
	select {
	case t.introducing <- struct{}{}:
		defer func() { <-t.introducing }()
		return callback()
	default:
		return status.Error(codes.ResourceExhausted, "too many members are joining: try again")
	}
}

// callBack calls a newcomer at each of its URLs. InvalidArgument says that one of them is wrong.
func (t *Transport) callBack(ctx context.Context, q *peerpb.IntroduceRequest) error {
	addresses, err := parseOwnURLs(q.GetPeerUrls())
	if err != nil {
		return err
	}
	if len(q.GetToken()) < minToken {
		return status.Errorf(codes.InvalidArgument, "a token of %d bytes, want at least %d", len(q.GetToken()), minToken)
	}
	near, from := callerNear(ctx), callerHost(ctx)
	group, ctx := errgroup.WithContext(ctx)
	for _, a := range addresses {
		if why := t.useless(a, near); why != "" {
			return status.Errorf(codes.InvalidArgument, "%s: %s (member %s sees the connection coming from %s)",
				a.url, why, label(t.cfg.MemberID), from)
		}
		group.Go(func() error { return t.callNewcomer(ctx, a, q.GetToken()) })
	}
	return group.Wait()
}

// parseOwnURLs reads the URLs that a newcomer says are its own.
func parseOwnURLs(urls []string) (addresses []address, err error) {
	if len(urls) == 0 || len(urls) > maxURLs {
		return nil, status.Errorf(codes.InvalidArgument, "%d URLs, want 1 to %d", len(urls), maxURLs)
	}
	for _, raw := range urls {
		a, err := parseToldURL(raw)
		if err != nil {
			return nil, status.Error(codes.InvalidArgument, err.Error())
		}
		addresses = append(addresses, a)
	}
	return addresses, nil
}

func (t *Transport) callNewcomer(ctx context.Context, a address, token []byte) error {
	ctx, cancel := context.WithTimeout(ctx, t.timing.handshake)
	defer cancel()
	var refused atomic.Bool
	answer, err := call(ctx, t.dialer(), a, &refused, peerpb.PeerClient.Ping, &peerpb.PingRequest{})
	switch {
	case refused.Load():
		return status.Errorf(codes.InvalidArgument, "%s: connection refused when member %s connected to it", a.url, label(t.cfg.MemberID))
	case err != nil:
		return status.Errorf(codes.Unavailable, "member %s cannot reach the joining member at %s: %s",
			label(t.cfg.MemberID), a.url, reasonOf(err))
	case !bytes.Equal(answer.GetNewcomer(), token):
		return status.Errorf(codes.InvalidArgument, "%s: a different process responded when member %s connected to it",
			a.url, label(t.cfg.MemberID))
	}
	return nil
}
