package server

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/internal/wire/refusedfile"
	"github.com/quorumkv/quorumkv/server/internal/bootstrap"
	"github.com/quorumkv/quorumkv/server/joining"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport"
)

// This file connects the server to package bootstrap, which decides how a member starts.

// startConfig describes this member, whose listeners and certificates are open.
func (s *Server) startConfig(e env.Env) bootstrap.Config {
	c := &s.cfg
	peerURLs := announced(c.AdvertisePeerURLs, s.peers)
	flags := c.startFlags()
	flags.OwnURLs = slices.Concat(
		peerURLs, announced(c.ListenPeerURLs, s.peers), announced(c.ListenClientURLs, s.clients), announced(c.AdvertiseClientURLs, s.clients))
	return bootstrap.Config{
		Flags: flags,
		Ports: bootstrap.Ports{
			Peers: s.peers, Clients: slices.Concat(s.clients, s.httpOnly, s.metricsOnly), PeerTLS: s.peerTLS, ClientTLS: s.clientTLS,
		},
		Takeover: takeover.Config{
			Files: e.FS, DataDir: c.DataDir, WALDir: c.WALDir, EtcdLayout: c.EtcdLayout, Force: c.ForceNewCluster, DropV2Keys: c.DropV2Keys,
			ExactRevisions: c.ExactRevisions,
			BallastBytes:   c.DiskBallastBytes, Name: c.Name, PeerURLs: peerURLs,
			Backend: backendOptions(c.QuotaBackendBytes), Rand: e.Rand, Together: e.Together, Logger: s.logger.Named("takeover"),
		},
		CheckNewMember: c.ValidateBootstrap, PrivatePorts: s.hooks.Listeners != nil, Logger: s.logger,
	}
}

func (c *Config) startFlags() bootstrap.Flags {
	f := bootstrap.Flags{
		Name: c.Name, DataDir: c.DataDir, Token: c.InitialClusterToken, State: c.InitialClusterState, Join: announced(c.Join, nil),
		AdvertisePeerURLs: sortedURLs(c.AdvertisePeerURLs), ListenPeerURLs: sortedURLs(c.ListenPeerURLs),
		Force: c.ForceNewCluster, Replace: c.Replace, Observer: c.Observer,
	}
	for _, m := range c.InitialCluster {
		f.InitialCluster = append(f.InitialCluster, apply.Member{Name: m.Name, PeerURLs: sortedURLs(m.PeerURLs)})
	}
	return f
}

// startProblems splits the error of a start into its reasons, and converts those about a flag to a [SettingError].
func startProblems(err error) []error {
	problems := []error{err}
	if refusal, ok := errors.AsType[bootstrap.Refusal](err); ok {
		problems = slices.Clone(refusal)
	}
	for i, problem := range problems {
		if flag, ok := errors.AsType[*bootstrap.FlagError](problem); ok {
			problems[i] = &SettingError{flag.Flag, flag.Problem}
		} else if misfit, ok := errors.AsType[takeover.WALDirError](problem); ok {
			problems[i] = &SettingError{"wal-dir", string(misfit)}
		}
	}
	return problems
}

// checkFiles checks the files that the server opens after its data directory. A takeover cannot be undone by then.
func (s *Server) checkFiles(clock env.Clock) (problems []error) {
	if _, err := s.openTokens(clock, nil); err != nil {
		problems = append(problems, err)
	}
	if s.cfg.AuditLog != "" {
		if err := env.CheckWritable(s.cfg.AuditLog, false); err != nil {
			problems = append(problems, fmt.Errorf("audit-log: %w", err))
		}
	}
	return problems
}

// newGuard returns the guard against a second cluster, for a node that is open and does not run yet.
func (s *Server) newGuard() *bootstrap.Guard {
	return s.start.NewGuard(bootstrap.Node{
		Unused:    s.raft.Unused(),
		Members:   s.members,
		HasLeader: func() bool { return s.member.Status().Leader != 0 },
		WasRemoved: func(member uint64) bool {
			v := s.member.View()
			return v != nil && v.Roster.WasRemoved(member)
		},
	})
}

// begin starts the node as soon as the guard has released it and its cluster knows it.
func (s *Server) begin(ctx context.Context) error {
	if !s.splitGuard.Hold(ctx) {
		return nil
	}
	if s.joins != nil {
		if err := s.start.Enter(ctx, s.joins, s.raft.Incarnation()); err != nil {
			return err
		}
	}
	s.post(s.raft.Start)
	return nil
}

// stopWhenRefused ends the node as soon as the guard has a reason to.
func (s *Server) stopWhenRefused(ctx context.Context) {
	select {
	case stop := <-s.splitGuard.Stops():
		s.post(func() { s.raft.Disowned(stop.By, stop.Why) })
		if !stop.Permanent {
			return
		}
		if err := refusedfile.Record(s.start.Dir.Files, fmt.Sprintf("member %x: %v", stop.By, stop.Why)); err != nil {
			s.logger.Error("could not record the refusal: do not start the member on this data directory again", "error", err)
		}
	case <-ctx.Done():
	}
}

// reception handles the requests of joining members.
func (s *Server) reception() transport.Reception {
	return &joining.Reception{
		ClusterID: s.clusterID, Node: s.member, Logger: s.logger.Named("join"),
		Leads:     func() bool { return s.member.Status().Leader == s.memberID },
		Connected: s.connected,
		Reached:   s.withEffectiveURLs,
	}
}
