package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/certs"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/joining"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
	"github.com/quorumkv/quorumkv/transport"
)

// joins tells whether the flags ask for a place in a cluster that runs.
func (c *Config) joins() bool {
	return len(c.Join) > 0 || c.InitialClusterState == ClusterStateExisting || c.InitialClusterState == ClusterStateAuto
}

// decides tells whether this member finds out by itself whether it founds a cluster or joins one.
func (c *Config) decides() bool {
	return len(c.Join) == 0 && c.InitialClusterState == ClusterStateAuto
}

// whoStarts decides who starts here: the member that the data directory belongs to or, if that is empty, a new one.
func (s *Server) whoStarts(ctx context.Context, files env.FS) (founding, error) {
	if _, err := wal.LoadIdentity(files); !errors.Is(err, fs.ErrNotExist) || !s.cfg.joins() {
		f := newFounding(s.cfg)
		f.inherited = s.dir.Decision != nil
		return f.settle(ctx, s.cfg, files, s, s.logger)
	}
	// Before anybody hears of this process: it may be the wrong directory, or one that has lost its identity.
	if err := errors.Join(s.cfg.ValidateBootstrap(), raftnode.Vacant(files, s.cfg.DataDir)); err != nil {
		return founding{}, err
	}
	if self := s.ownURL(s.cfg.Join); self != "" {
		return founding{}, wrong("join", "%s is this member's own URL: specify another member. "+
			"The first member of a cluster starts without --join", self)
	}
	n := s.newcomer()
	if f := s.cfg.founding(); f != nil {
		if err := nestedData(&s.cfg); err == nil {
			n.Founding, n.Peer.Founds = f, f.Cluster
		} else if _, running := s.survey(ctx, nil, func(joining.Cluster) bool { return true }); !running { // joining loses nothing
			return founding{}, cmp.Or(ctx.Err(), err)
		}
	}
	if len(n.Members)+len(n.Addresses) == 0 && n.Founding == nil {
		return founding{}, wrong("initial-cluster-state", "existing: --initial-cluster must list at least one other member to contact; "+
			"alternatively, use --join")
	}
	stop := s.answerAs(n.Peer)
	defer stop()
	found, err := n.Find(ctx)
	if u, ok := errors.AsType[*joining.WrongURL](err); ok {
		return founding{}, wrong("initial-advertise-peer-urls", "%v. The other members must be able to reach this member at that URL, "+
			"but it listens on %s: check --listen-peer-urls", u,
			strings.Join(announced(s.cfg.ListenPeerURLs, s.peers), ","))
	}
	if found.New {
		return newFounding(s.cfg), nil
	}
	s.dir.Fence = takeover.InheritedFence(found.Supersedes)
	return founding{clusterID: found.ID, memberID: found.Self, members: found.Members, joins: true}, err
}

// founding is the cluster that this member founds with others if there is none, nil if it only joins.
func (c *Config) founding() *joining.Founding {
	who := newFounding(*c)
	if !c.decides() || who.memberID == 0 {
		return nil
	}
	f := &joining.Founding{Cluster: who.clusterID, Member: who.memberID}
	for _, m := range who.members {
		if m.ID != who.memberID {
			f.Others = append(f.Others, m.PeerURLs)
		}
	}
	return f
}

// ownURL returns the first of these URLs that is one of this member, "" if none is.
func (s *Server) ownURL(urls []url.URL) string {
	for _, u := range urls {
		if peerurl.Overlap(s.ownURLs(), []string{u.String()}) {
			return u.String()
		}
	}
	return ""
}

func (s *Server) ownURLs() []string {
	return slices.Concat(announced(s.cfg.ListenClientURLs, s.clients), announced(s.cfg.AdvertiseClientURLs, s.clients),
		announced(s.cfg.ListenPeerURLs, s.peers), announced(s.cfg.AdvertisePeerURLs, s.peers))
}

func (s *Server) newcomer() *joining.Newcomer {
	n := &joining.Newcomer{
		Name: s.cfg.Name, URLs: announced(s.cfg.AdvertisePeerURLs, s.peers), Observer: s.cfg.Observer, Replace: s.cfg.Replace,
		Invited: len(s.cfg.Join) == 0 && !s.cfg.decides(), Patient: s.cfg.decides(),
		Peer: transport.NewNewcomer(dialing(s.peerTLS)), ClientTLS: dialing(s.clientTLS), Logger: s.logger.Named("join"),
	}
	n.Peer.UseRevocations(shown(s.peerTLS))
	n.ClientRevocations = shown(s.clientTLS)
	for _, u := range s.cfg.Join {
		n.Addresses = append(n.Addresses, u.String())
	}
	if len(n.Addresses) > 0 {
		return n
	}
	n.Members = s.cfg.otherPeerURLs()
	return n
}

// answerAs answers members that call a newcomer back, until stop.
func (s *Server) answerAs(n *transport.Newcomer) (stop func()) {
	answers := grpc.NewServer(transport.ServerOptions()...)
	n.Register(answers)
	share, _ := port.ShareOut(resources.OpenFiles())
	doors := &port.Doors{
		Places: port.NewPlaces(share, "peer", prometheus.NewRegistry()), Certificates: shown(s.peerTLS), Logger: s.logger.Named("join"),
	}
	stopWatching := s.watchTLS(doors)
	var serving errgroup.Group
	var takeBack []func()
	for _, l := range port.Distinct(s.peers) {
		lent, back := l.Lend()
		takeBack = append(takeBack, back)
		serving.Go(func() error { return doors.Serve(lent, answers.Serve, nil) })
	}
	return func() {
		stopWatching()
		doors.Shut()
		answers.Stop()
		if err := serving.Wait(); err != nil {
			s.logger.Warn("failed to serve peer connections while joining", "error", err)
		}
		for _, back := range takeBack {
			back()
		}
	}
}

// begin lets the node take part, as soon as the cluster knows it.
func (s *Server) begin(ctx context.Context) error {
	if !s.splitGuard.hold(ctx) {
		return nil
	}
	if s.joins != nil {
		err := s.newcomer().Enter(ctx, *s.joins, s.raft.Incarnation())
		if _, refused := errors.AsType[*joining.Refused](err); refused {
			return fmt.Errorf("the cluster rejected this member: %w. Data directory %s has no data yet: to start over, %s", err,
				s.cfg.DataDir, replaceAdvice)
		}
		if err != nil {
			return fmt.Errorf("could not join the cluster: %w. Keep data directory %s, which the cluster may already know, and start the "+
				"member again once the cause is fixed", err, s.cfg.DataDir)
		}
	}
	s.post(s.raft.Start)
	return nil
}

// reception takes in others.
func (s *Server) reception(clusterID uint64) transport.Reception {
	return &joining.Reception{
		ClusterID: clusterID, Node: s.member, Logger: s.logger.Named("join"),
		Leads:     func() bool { return s.member.Status().Leader == s.self },
		Connected: func(member uint64) bool { _, up := s.transport.Active(member); return up },
		Reached:   func(members []apply.Member) []apply.Member { return s.schemes.reached(members, s.self) },
	}
}

// dialing returns how a side dials others, nil if it speaks no TLS.
func dialing(side *certs.Side) func(host string) *tls.Config {
	if side == nil {
		return nil
	}
	return side.Client
}
