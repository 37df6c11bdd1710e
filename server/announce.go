package server

import (
	"context"
	"errors"
	"net/url"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/membershippb"

	"github.com/quorumkv/quorumkv/server/internal/bootstrap"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// announce tells the cluster this member's name and client addresses, where that is news, and closes ready. A
// linearizable read comes first: it proves that the member is part of a working quorum and has caught up.
func (s *Server) announce(ctx context.Context) {
	for ctx.Err() == nil {
		v, err := s.member.Read(ctx)
		if err == nil {
			err = s.announcePeerPorts(ctx, v)
		}
		if err == nil && s.known(v) {
			close(s.member.caughtUp)
			if s.api.gate.AwaitReady(ctx) == nil {
				close(s.ready)
			}
			return
		}
		if err == nil {
			_, err = s.member.Propose(ctx, &pb.InternalRaftRequest{
				Header: apply.ByMember(),
				ClusterMemberAttrSet: &membershippb.ClusterMemberAttrSetRequest{
					Member_ID: s.memberID,
					MemberAttributes: &membershippb.Attributes{
						Name: s.attributes.Name, ClientUrls: s.attributes.ClientURLs,
					},
				},
			})
		}
		if err != nil && ctx.Err() == nil {
			// Every attempt takes up to the request timeout, so this is no busy loop.
			s.logger.Warn("not part of a working quorum yet", "reason", err)
		}
	}
}

// announcePeerPorts updates the member's peer URLs in the cluster if it advertises port 0. The port is another one after each start, and
// members that join later could not reach the old one.
func (s *Server) announcePeerPorts(ctx context.Context, v *apply.View) error {
	if !s.cfg.advertisesPeerPortZero() {
		return nil
	}
	urls := slices.Compact(slices.Sorted(slices.Values(announced(s.cfg.AdvertisePeerURLs, s.peers))))
	if slices.Equal(urls, bootstrap.PeerURLsOf(v.Members, s.memberID)) {
		return nil
	}
	err := s.member.ProposeOwn(ctx, v.ByMember(apply.UpdateRequest(s.memberID, urls)))
	if errors.Is(err, apply.ErrPeerURLExists) { // a retry would fail again
		s.logger.Warn("the cluster keeps this member's old peer URLs, because it lists another member at the new ones", "peer-urls", urls)
		return nil
	}
	return err
}

func (c *Config) advertisesPeerPortZero() bool {
	return slices.ContainsFunc(c.AdvertisePeerURLs, func(u url.URL) bool { return u.Port() == "0" })
}

func (s *Server) known(v *apply.View) bool {
	i := slices.IndexFunc(v.Members, func(m apply.Member) bool { return m.ID == s.memberID })
	return i >= 0 && v.Members[i].Name == s.attributes.Name && slices.Equal(v.Members[i].ClientURLs, s.attributes.ClientURLs)
}
