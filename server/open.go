package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/audit"
	"github.com/quorumkv/quorumkv/server/internal/bootstrap"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/metrics"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/internal/testhook"
	"github.com/quorumkv/quorumkv/server/internal/tracing"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/server/token"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Open makes a member from its data directory, or a new one, and takes its addresses. Nothing is served before Run. A member that joins a
// cluster, or takes over from etcd, may have to wait for its peers, until ctx ends. A nil logger discards the server log.
func Open(ctx context.Context, cfg Config, logger hclog.Logger) (_ *Server, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if logger == nil {
		logger = hclog.NewNullLogger()
	}
	s := &Server{
		cfg: cfg, logger: logger, hooks: testhook.From(ctx), embedded: port.NewLocal(), ready: make(chan struct{}), failed: make(chan error, 1),
	}
	defer func() {
		if err != nil {
			if s.start != nil {
				s.start.Dir.Abandon()
			}
			err = errors.Join(err, s.Close())
		}
	}()
	if err := s.listen(); err != nil {
		return nil, err
	}
	if s.os, err = env.NewOS(cfg.DataDir); err != nil {
		return nil, err
	}
	e := s.os.Env()
	s.post = e.Post
	s.registry = prometheus.NewRegistry()
	if s.clientTLS, err = s.openTLS(s.cfg.clientSide(), cfg.DataDir); err != nil {
		return nil, err
	}
	if s.peerTLS, err = s.openTLS(s.cfg.peerSide(), cfg.DataDir); err != nil {
		return nil, err
	}
	if err := errors.Join(s.checkFiles(e.Clock)...); err != nil {
		return nil, err
	}
	if s.start, err = bootstrap.Start(ctx, s.startConfig(e)); err != nil {
		return nil, errors.Join(startProblems(err)...)
	}
	s.os.Hold(s.start.Claim)
	e.FS = s.start.Dir.Files
	s.replay = bootstrap.BeginReplay(e.FS, logger)
	s.clusterID, s.memberID, s.fenceProblem = s.start.Cluster, s.start.ID, s.start.Fence.Problem
	s.schemes = newPeerSchemes(&s.cfg, s.start.First)
	s.attributes = apply.Member{ID: s.memberID, Name: cfg.Name, ClientURLs: announced(cfg.AdvertiseClientURLs, s.clients)}
	if cfg.EnableDrills {
		s.drills = newDrills(cfg.DrillsToken, s.registry, logger.Named("drill"))
		e = s.drills.faults.Env(e)
	}
	// The node and the transport refer to each other. Neither calls the other before Run starts the loop.
	for _, open := range []func(env.Env) error{s.openNode, s.openTransport, s.openServices} {
		if err := open(e); err != nil {
			return s, err
		}
	}
	return s, nil
}

func (s *Server) listen() (err error) {
	for _, l := range []struct {
		field string
		urls  []url.URL
		to    *[]*port.Listener
	}{
		{"listen-peer-urls", s.cfg.ListenPeerURLs, &s.peers},
		{"listen-client-urls", s.cfg.ListenClientURLs, &s.clients},
		{"listen-client-http-urls", s.cfg.ListenClientHTTPURLs, &s.httpOnly},
		{"listen-metrics-urls", s.cfg.ListenMetricsURLs, &s.metricsOnly},
	} {
		if *l.to = s.hooks.Listeners[l.field]; *l.to != nil {
			continue
		}
		if *l.to, err = port.Listen(l.field, l.urls); err != nil {
			return err
		}
	}
	return nil
}

// openNode recovers the Raft node from the data directory.
func (s *Server) openNode(e env.Env) (err error) {
	s.monitor = newMonitor(&s.cfg)
	s.monitor.zones.set(s.memberID, s.cfg.Zone)
	s.quota = limits.NewQuota(s.cfg.QuotaBackendBytes, int64(s.cfg.MaxRequestBytes), s.logger.Named("server"))
	s.member = newMember(e.Post, &s.cfg, s.quota)
	s.member.limitDeletesBy(e.FS)
	s.registry.MustRegister(s.member.deletes.Refusals)
	s.raft, err = raftnode.Open(e, raftnode.Config{
		ClusterID:        s.clusterID,
		MemberID:         s.memberID,
		Members:          s.start.First,
		Joining:          s.start.Joins,
		Tick:             s.cfg.HeartbeatInterval,
		ElectionTicks:    int(s.cfg.ElectionTimeout / s.cfg.HeartbeatInterval),
		HastenElection:   s.cfg.InitialElectionTickAdvance,
		ManualPlacement:  !s.cfg.AutoLeaderPlacement,
		LeaderPriority:   s.cfg.leaderPriority(),
		Zone:             s.cfg.Zone,
		Report:           s.report.Store,
		SnapshotEntries:  s.cfg.SnapshotCount,
		CatchUpEntries:   s.cfg.SnapshotCatchUpEntries,
		FlushInterval:    s.cfg.BackendBatchInterval,
		ManualDefragment: !s.cfg.AutoDefrag,
		BallastBytes:     s.cfg.DiskBallastBytes,
		SegmentBytes:     s.hooks.SegmentBytes,
		Memory:           resources.Memory(),
		MaxRequestBytes:  int(s.cfg.MaxRequestBytes),
		Dir:              s.start.Dir.Path,
		ScrubRate:        s.cfg.scrubRate(),
		ScrubInterval:    s.cfg.ScrubInterval,
		CheckInterval:    s.cfg.CorruptCheckTime,
		Backend:          backendOptions(s.cfg.QuotaBackendBytes),
		ProgressInterval: s.cfg.WatchProgressNotifyInterval,
		Logger:           s.logger.Named("raftnode"),
		Observe:          s.monitor.observing(metrics.NewNodeObserver(s.registry, rpc.ErrorText, s.cfg.WarningApplyDuration), s.drills),
		Pacer:            &s.monitor.pacer,
		MaxLearners:      int(s.cfg.MaxLearners),

		InitialCompression: s.cfg.InitialCompression,
		TakeoverIndex:      s.takeoverIndex(),
		LeaseCheckpoints:   s.start.LeaseCheckpoints,

		ExchangeDeadAfter: s.cfg.ExchangeDeadAfter,
		ResponseReadBytes: responseReadBytes,
		Disturbed:         s.drills.injector().Active,

		Publish: s.member.publish,
		Peers:   s.peersAre,
		Send:    func(to uint64, m *peerpb.Message) { s.transport.Send(to, m) },
		Failed:  func(err error) { s.failed <- err },
	})
	if err != nil {
		return err
	}
	if err := s.start.Claim.Record(); err != nil { // a full disk must not prevent a start
		s.logger.Warn("could not record this data directory as the owner of its WAL. Until a later start does, a copy that links to "+
			"this member's files may be able to change them while the member is stopped", "error", err)
	}
	s.monitor.volumes.Watch(e.FS, s.cfg.ElectionTimeout)
	s.member.attach(s.raft, s.os.ClockOrigin(), s.os.Crowd)
	if err := s.start.BlockEtcd(); err != nil {
		return err
	}
	if s.raft.Joins() {
		s.joins = s.raft.Members()
	}
	s.listed.Store(new(s.raft.Members()))
	s.splitGuard = s.newGuard()
	return nil
}

// openTransport prepares the connections to peers. Its callbacks post to the node's loop.
func (s *Server) openTransport(e env.Env) (err error) {
	s.transport, err = transport.New(transport.Config{
		ClusterID: s.clusterID,
		MemberID:  s.memberID,
		Hello:     s.raft.Hello(),
		URLs:      announced(s.cfg.AdvertisePeerURLs, s.peers),

		ElectionTimeout: s.cfg.ElectionTimeout,
		Report:          func() *peerpb.Report { return s.monitor.withElections(s.report.Load()) },
		Pinged: func(id uint64, took time.Duration, r *peerpb.Report) {
			s.monitor.zones.set(id, r.GetZone())
			s.monitor.MergeElections(r.GetElections(), took)
			e.Post(func() { s.raft.PeerPinged(id, took, r) })
		},
		Compacting:  func(ctx context.Context, revision int64) { s.api.redirector.Compacting(ctx, revision) },
		Admit:       s.admitPeer,
		Disowned:    s.splitGuard.RefusedByPeer,
		Conflicts:   s.splitGuard,
		Receive:     func(from peerpb.Boot, m *peerpb.Message) { e.Post(func() { s.raft.Receive(from, m) }) },
		Unreachable: func(id uint64) { e.Post(func() { s.raft.PeerUnreachable(id) }) },
		Gone:        func(id uint64) { e.Post(func() { s.raft.PeerGone(id) }) },
		RoundTrip:   s.monitor.RoundTrip,
		Wall:        e.Clock.Wall,
		Reception:   s.reception(),
		Account:     func(q *peerpb.TellRequest) *peerpb.Account { return s.api.reporter.Account(q) },
		Takeover:    s.start.Dir.PeerStatus(), Supersedes: s.start.Fence.Clusters,
		TLS:         s.peerTLS.Dialer(),
		Revocations: bootstrap.Certificates(s.peerTLS),
		Faults:      cmp.Or(s.hooks.Faults, s.drills.injector()),
		Logger:      s.logger.Named("transport"),
		Registerer:  s.registry,
	})
	return err
}

// admitPeer asks the node whether a peer may connect.
func (s *Server) admitPeer(ctx context.Context, member uint64, run peerpb.Hello) error {
	decided := make(chan error, 1)
	s.post(func() { s.raft.Admit(member, run, func(err error) { decided <- err }) })
	select {
	case err := <-decided:
		if err == nil {
			s.monitor.PeerConnected(member, run.Epoch)
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// openServices prepares the client services and the components that only they use.
func (s *Server) openServices(e env.Env) (err error) {
	if s.tokens, err = s.openTokens(e.Clock, s.transport.PeerWall); err != nil {
		return err
	}
	if s.cfg.AuditLog != "" {
		if s.audit, err = audit.Open(s.cfg.AuditLog, audit.Events(s.cfg.AuditEvents)); err != nil {
			return fmt.Errorf("audit-log: %w", err)
		}
	}
	if s.cfg.EnableDistributedTracing {
		s.tracer, err = tracing.New(tracing.Config{
			Address: s.cfg.DistributedTracingAddress, ServiceName: s.cfg.DistributedTracingServiceName,
			InstanceID: s.cfg.DistributedTracingInstanceID, SamplingRate: s.cfg.DistributedTracingSamplingRate,
		}, s.logger.Named("tracing"))
		if err != nil {
			return fmt.Errorf("distributed-tracing-address: %w", err)
		}
	}
	s.tellAddresses(s.withEffectiveURLs(s.members()))
	s.surroundings = s
	if s.cfg.RedirectClients {
		s.member.announceCompaction = s.announceCompaction
	}
	s.api = newAPI(s.member, &s.cfg, s.components, s.logger.Named("server"))
	return nil
}

func (s *Server) openTokens(now token.Clock, peerWall func(member uint64) (time.Time, bool)) (token.Tokens, error) {
	settings, err := token.Parse(s.cfg.AuthToken)
	if err != nil {
		return nil, fmt.Errorf("auth-token: %w", err)
	}
	return settings.Open(token.Member{
		ID: s.memberID, Clock: now, TTL: time.Duration(s.cfg.AuthTokenTTL) * time.Second, Keys: tokenKeys(s.member), Logger: s.logger.Named("server"),
		PeerWall: peerWall,
	})
}

// takeoverIndex is [raftnode.Config.TakeoverIndex].
func (s *Server) takeoverIndex() uint64 {
	if d := s.start.Dir.Decision; d != nil && len(d.Offers) > 0 {
		return d.Base.Index
	}
	return 0
}
