package server

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// prepareDirectory finds the member's files in the data directory. That may involve a takeover from etcd or --force-new-cluster, during
// which the server responds to its peers and to liveness probes.
func (s *Server) prepareDirectory(ctx context.Context, e env.Env) (takeover.Directory, error) {
	var status atomic.Pointer[[]byte]
	var stops []func()
	defer func() {
		for _, stop := range stops {
			stop()
		}
	}()
	peer := s.newcomer().Peer
	peer.Takeover = func() []byte { return *status.Load() }
	var others []apply.Member
	for _, m := range s.cfg.InitialCluster {
		if m.Name != s.cfg.Name && s.ownURL(m.PeerURLs) == "" {
			others = append(others, apply.Member{Name: m.Name, PeerURLs: sortedURLs(m.PeerURLs)})
		}
	}
	dir, err := takeover.Prepare(ctx, takeover.Config{
		Files: e.FS, DataDir: s.cfg.DataDir, WALDir: s.cfg.WALDir, EtcdLayout: s.cfg.EtcdLayout, Force: s.cfg.ForceNewCluster,
		Name: s.cfg.Name, PeerURLs: announced(s.cfg.AdvertisePeerURLs, s.peers), Others: others,
		Prober: peer,
		Publish: func(now takeover.Status) {
			if first := status.Swap(new(now.Encode())) == nil; first {
				stops = append(stops, s.answerAs(peer), s.serveLiveness())
			}
		},
		Backend: backendOptions(s.cfg.QuotaBackendBytes), Rand: e.Rand, Together: e.Together, Logger: s.logger.Named("takeover"),
	})
	if misfit, ok := errors.AsType[takeover.WALDirError](err); ok {
		return dir, wrong("wal-dir", "%v", misfit)
	}
	return dir, err
}

// blockEtcd makes sure that an etcd which is started on the data directory by mistake exits.
func (s *Server) blockEtcd() error {
	if s.dir.Nested {
		return s.dir.Started(s.os.Env().FS, s.cfg.ForceNewCluster)
	}
	if err := keepEtcdOut(s.dir.Files); err != nil { // the member itself can do without it
		s.logger.Warn("failed to create the file that prevents etcd from starting on this data directory by mistake", "error", err)
	}
	return nil
}

// serveLiveness responds to /livez until stop, so that a supervisor does not restart a member that waits for its peers.
func (s *Server) serveLiveness() (stop func()) {
	web := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		if r.URL.Path != "/livez" {
			http.Error(w, "this member is preparing its data directory; see its log", http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, "ok\n") // the client may be gone
	})}
	web.Protocols = new(http.Protocols)
	web.Protocols.SetHTTP1(true)
	web.Protocols.SetUnencryptedHTTP2(true) // gRPC clients take the status 503 for Unavailable, and try another member
	_, share := port.ShareOut(resources.OpenFiles())
	doors := &port.Doors{
		Places: port.NewPlaces(share, "client", prometheus.NewRegistry()), Certificates: shown(s.clientTLS), Logger: s.logger.Named("takeover"),
	}
	var serving errgroup.Group
	var takeBack []func()
	for _, l := range port.Distinct(slices.Concat(s.clients, s.httpOnly, s.metricsOnly)) {
		lent, back := l.Lend()
		takeBack = append(takeBack, back)
		serving.Go(func() error { return doors.Serve(lent, nil, web.Serve) })
	}
	return func() {
		doors.Shut()
		if err := errors.Join(serving.Wait(), web.Close()); err != nil {
			s.logger.Warn("failed to serve /livez while preparing the data directory", "error", err)
		}
		for _, back := range takeBack {
			back()
		}
	}
}
