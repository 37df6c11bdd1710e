package transport

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// This file refuses members of releases before 0.4.0, which announce the same protocol version but lack fields that this release relies on.
//
// A peer that announces its release in the handshake is newer than 0.5.0. For any other peer, the response to a ping decides, because
// PingResponse.member is new in 0.4.0. Account.version cannot decide, because a build can set it to any text.

// OldRelease describes the members that are refused, and UpgradeStep says how to upgrade their cluster.
const (
	OldRelease  = "a release before 0.4.0"
	UpgradeStep = "First upgrade all members to 0.5.0, or stop all members and start the new release on their data directories."
)

var errReleaseUnknown = status.Error(codes.Unavailable, "the receiver cannot connect back to the sender to check its release")

func announcesRelease(md metadata.MD) bool { return first(md, keyRelease) != "" }

// isOldMember reports whether a response to a ping is from a member of a release before 0.4.0.
func isOldMember(r *peerpb.PingResponse) bool {
	return r != nil && r.GetMember() == 0 && len(r.GetNewcomer()) == 0
}

// oldMemberError is not a permanent refusal, so neither side stops or records anything.
func oldMemberError(member string) error {
	return status.Errorf(codes.FailedPrecondition, "%s runs %s, which cannot be in one cluster with a release after 0.5.0. %s",
		member, OldRelease, UpgradeStep)
}

// releaseCheck is the result of the check for the run of a peer that last responded to a handshake.
type releaseCheck struct {
	mu      sync.Mutex
	run     peerpb.Boot
	refusal error         // nil if the release is supported
	changed chan struct{} // closed by the next set; nil while nothing waits
}

// set reports whether the result is for another run than before.
func (c *releaseCheck) set(run peerpb.Boot, refusal error) (isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	isNew, c.run, c.refusal = c.run != run, run, refusal
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
	return isNew
}

// get returns the result for a run. Without a result, pending is not nil, and is closed at the next set.
func (c *releaseCheck) get(run peerpb.Boot) (pending <-chan struct{}, refusal error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.run == run {
		return nil, c.refusal
	}
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return c.changed, nil
}

func (c *releaseCheck) refused() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refusal != nil
}

// checkRelease decides on the run that has accepted this sender's stream. Each run without an announced release costs one round trip.
func (s *sender) checkRelease(ctx context.Context, conn *grpc.ClientConn, run peerpb.Boot, announced bool) error {
	pending, refusal := s.peer.release.get(run)
	if pending == nil {
		return refusal
	}
	if !announced {
		response, err := s.pingOnce(ctx, peerpb.NewPeerClient(conn), &peerpb.PingRequest{})
		if err != nil {
			return err
		}
		if isOldMember(response) {
			refusal = oldMemberError(s.peer.describe())
		}
	}
	if s.peer.release.set(run, refusal) && refusal != nil {
		s.peer.log.Error("refusing a peer whose release is too old", "reason", reasonOf(refusal))
	}
	return refusal
}

// knownRefusal returns the error for a caller that a sender has already found to be too old.
func (t *Transport) knownRefusal(h hello) (refusal error) {
	if p := (*t.peers.Load())[h.from]; p != nil {
		_, refusal = p.release.get(h.run.Boot)
	}
	return refusal
}

// awaitRelease holds the messages of a caller that has announced no release, until a sender has checked that run. The wait delays no
// response, because a response also needs a sender's stream.
func (r *receiver) awaitRelease() error {
	p := (*r.t.peers.Load())[r.from.member]
	if p == nil {
		return errReleaseUnknown
	}
	ctx, cancel := withPauseSafeTimeout(p.ctx, r.t.timing.handshake+r.t.timing.pingTimeout)
	defer cancel()
	for {
		pending, refusal := p.release.get(r.run)
		if pending == nil {
			return refusal
		}
		select {
		case <-pending:
		case <-r.stream.Context().Done():
			return r.stream.Context().Err()
		case <-ctx.Done():
			return errReleaseUnknown
		}
	}
}

// OldPeers describes the peers that were refused for their release when they last responded.
func (t *Transport) OldPeers() (found []string) {
	for _, p := range *t.peers.Load() {
		if p.release.refused() {
			found = append(found, p.describe())
		}
	}
	slices.Sort(found)
	return found
}

func (p *peer) describe() string {
	if name := *p.name.Load(); name != "" {
		return "member " + display.Text(name)
	}
	return "member " + label(p.id)
}

// checkJoiner pings a joining member that has announced no release, so that an old one does not enter the membership. If the ping fails,
// the check of its streams still refuses it.
func (t *Transport) checkJoiner(ctx context.Context, a address) error {
	if t.useless(a, callerNear(ctx)) != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, t.timing.handshake)
	defer cancel()
	if response, _ := call(ctx, t.dialer(), a, new(atomic.Bool), peerpb.PeerClient.Ping, &peerpb.PingRequest{}); isOldMember(response) {
		return status.Errorf(codes.FailedPrecondition, "the joining member runs %s: start it with the cluster's release", OldRelease)
	}
	return nil
}

// CheckRelease fails with FailedPrecondition if the member at a URL is too old to be joined.
func (n *Newcomer) CheckRelease(ctx context.Context, url string) error {
	response, err := callURL(ctx, n.dialer, url, peerpb.PeerClient.Ping, &peerpb.PingRequest{})
	if isOldMember(response) {
		return oldMemberError("the member at " + url)
	}
	return err
}
