package server

import (
	"context"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/server/joining"
)

// identifyTimeout bounds the look at one peer URL. A call on a new TLS connection takes four round trips.
const identifyTimeout = 5 * time.Second

// surveyor asks other processes before this member starts. It is used only where flags and data directory disagree.
type surveyor interface {
	// survey returns a working cluster that wanted accepts. It asks the members that the flags name, and those at the extra peer URLs.
	survey(ctx context.Context, extra []string, wanted func(joining.Cluster) bool) (joining.Cluster, bool)
	// identify returns the running member at one of the peer URLs, or reports that the URL leads to this process.
	identify(ctx context.Context, urls []string) (member uint64, self bool)
}

func (s *Server) survey(ctx context.Context, extra []string, wanted func(joining.Cluster) bool) (joining.Cluster, bool) {
	n := s.newcomer()
	n.Members = slices.Compact(slices.Sorted(slices.Values(slices.Concat(n.Members, extra))))
	// The client port is open and does not respond yet: a call to it would only time out.
	n.Addresses = slices.DeleteFunc(n.Addresses, func(u string) bool { return peerurl.Contains(ctx, s.ownURLs(), u) })
	defer s.answerAs(n.Peer)()
	// A cluster that this member has replaced will stop when it reaches this member.
	return n.Survey(ctx, func(c joining.Cluster) bool { return !slices.Contains(s.dir.Fence.Clusters, c.ID) && wanted(c) })
}

func (s *Server) identify(ctx context.Context, urls []string) (member uint64, self bool) {
	peer := s.newcomer().Peer
	defer s.answerAs(peer)()
	for _, u := range urls {
		ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
		member, self = peer.Identify(ctx, u)
		cancel()
		if member != 0 || self {
			break
		}
	}
	return member, self
}
