package server

import (
	"context"

	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/server/internal/bootstrap"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

func (s *Server) members() []apply.Member { return *s.listed.Load() }

func (s *Server) withEffectiveURLs(members []apply.Member) []apply.Member {
	return s.schemes.reached(members, s.memberID)
}

func (s *Server) connected(member uint64) bool {
	_, up := s.transport.Active(member)
	return up
}

func (s *Server) pingPadded(member uint64) error { return s.transport.PingPadded(member) }

func (s *Server) redial(member uint64) error { return s.transport.Redial(member) }

func (s *Server) oldPeers() []string { return s.transport.OldPeers() }

func (s *Server) askAccount(ctx context.Context, member uint64, q *peerpb.TellRequest) (*peerpb.Account, error) {
	return s.transport.AskAccount(ctx, member, q)
}

func (s *Server) disk() (free, size uint64) {
	files := s.start.Dir.Files
	free, err := files.Free("")
	if err == nil {
		size, err = files.Capacity("")
	}
	if err != nil {
		return 0, 0
	}
	return free, size
}

// peersAre is the node's Peers callback.
func (s *Server) peersAre(members []apply.Member, level int) {
	s.transport.RequireLevel(level)
	s.transport.SetPeers(s.peersOf(members))
	s.listed.Store(&members)
}

func (s *Server) peersOf(members []apply.Member) []transport.Peer {
	own := bootstrap.PeerURLsOf(members, s.memberID)
	peers := make([]transport.Peer, 0, len(members))
	for _, m := range members {
		name := m.Name
		if name == "" {
			name = s.cfg.nameAt(m.PeerURLs)
		}
		peers = append(peers, transport.Peer{ID: m.ID, Name: name, URLs: s.schemes.callAt(m.PeerURLs, own)})
	}
	return peers
}

// nameAt returns the name that --initial-cluster has for these URLs. The log needs it for a peer that has never run to publish its own.
func (c *Config) nameAt(urls []string) string {
	for _, m := range c.InitialCluster {
		if peerurl.Overlap(sortedURLs(m.PeerURLs), urls) {
			return m.Name
		}
	}
	return ""
}
