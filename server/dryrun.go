package server

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/server/internal/bootstrap"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// StartReport is the result of [DryRun].
type StartReport struct {
	// Action says what a start would do, such as "take over etcd's data". It is empty if the configuration is invalid.
	Action string
	// Facts describe what was found and checked, and Warnings need attention but do not prevent the start.
	Facts, Warnings []string
	// Problems are the reasons why the start would fail, or would wait without serving.
	Problems []error
}

// DryRun reports what [Open] would do, and changes nothing. etcd or a member may be running on the data directory.
func DryRun(ctx context.Context, cfg Config) (r StartReport) {
	if err := cfg.Validate(); err != nil {
		return StartReport{Problems: []error{err}}
	}
	warnings := new(warningList)
	logger := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off})
	logger.RegisterSink(warnings)
	s := &Server{cfg: cfg, logger: logger, components: components{registry: prometheus.NewRegistry()}, embedded: port.NewLocal()}
	defer s.Close()

	// A scratch environment supplies the clock, and takes the certificates of --auto-tls.
	scratch, err := os.MkdirTemp("", "quorumkv-dry-run-")
	if err != nil { // the images have no /tmp, and a pod's root file system is often read-only
		scratch, _ = os.MkdirTemp("/dev/shm", "quorumkv-dry-run-")
	}
	if scratch == "" {
		return StartReport{Problems: []error{fmt.Errorf("the dry run needs a temporary directory, which TMPDIR can name: %w", err)}}
	}
	defer os.RemoveAll(scratch)
	if s.os, err = env.NewOS(scratch); err != nil {
		return StartReport{Problems: []error{err}}
	}
	e := s.os.Env()
	e.FS = env.ReadOnlyDir(cfg.DataDir)
	running := dataDirInUse(cfg.DataDir)
	listenProblems := s.tryListen(running)
	r.Problems = s.checkFiles(e.Clock)
	var clientErr, peerErr error
	s.clientTLS, clientErr = s.openTLS(cfg.clientSide(), scratch)
	s.peerTLS, peerErr = s.openTLS(cfg.peerSide(), scratch)
	for _, err := range []error{clientErr, peerErr} {
		if err != nil {
			r.Problems = append(r.Problems, err)
		}
	}
	for _, side := range s.certificates() {
		r.Warnings = slices.Concat(r.Warnings, side.Problems(), side.Warnings())
	}

	start := bootstrap.DryRun(ctx, s.startConfig(e), running)
	r.Action, r.Facts, r.Warnings = start.Action, start.Facts, slices.Concat(r.Warnings, warnings.all(), start.Warnings)
	r.Problems = slices.Concat(r.Problems, startProblems(bootstrap.Refusal(start.Problems)), listenProblems)
	if start.NeedsPeers && s.peerTLS != nil && slices.ContainsFunc(cfg.ListenPeerURLs, func(u url.URL) bool { return u.Scheme == "https" }) {
		if err := s.peerTLS.Rejection(); err != nil {
			r.Problems = append(r.Problems, err)
			r.Warnings = slices.DeleteFunc(r.Warnings, func(w string) bool { return strings.Contains(w, err.Error()) })
		}
	}
	return r
}

// tryListen checks each listen URL, and keeps the peer listeners open for members that call back. An address may be taken only while a
// server runs on the data directory, because that server will release it. Unix sockets are not tried, because listening creates a file.
func (s *Server) tryListen(running bool) (problems []error) {
	for _, l := range slices.Concat(s.cfg.peerSide().listen, s.cfg.clientSide().listen) {
		for i, u := range l.urls {
			if strings.HasPrefix(u.Scheme, "unix") || slices.ContainsFunc(l.urls[:i], func(o url.URL) bool { return port.Place(o) == port.Place(u) }) {
				continue
			}
			listeners, err := port.Listen(l.setting, slices.DeleteFunc(slices.Clone(l.urls), func(o url.URL) bool { return port.Place(o) != port.Place(u) }))
			if l.setting == "listen-peer-urls" && !running {
				s.peers = append(s.peers, listeners...)
			} else {
				port.CloseAll(listeners)
			}
			switch inUse := errors.Is(err, syscall.EADDRINUSE); {
			case inUse && !running:
				problems = append(problems, fmt.Errorf("%v, and no server was found on this data directory. If this member's etcd or QuorumKV "+
					"listens there, check --data-dir and the user", err))
			case err != nil && !inUse:
				problems = append(problems, err)
			}
		}
	}
	return problems
}

// dataDirInUse reports whether QuorumKV or etcd holds its lock in a data directory.
func dataDirInUse(dir string) bool {
	for _, name := range []string{dir, filepath.Join(dir, datadir.EtcdDatabase)} {
		lock, err := env.LockDatabase(name)
		if errors.Is(err, env.ErrInUse) {
			return true
		} else if err == nil {
			_ = lock.Close() // nothing was written
		}
	}
	return false
}

// warningList collects the warnings of a logger.
type warningList struct {
	mu    sync.Mutex
	lines []string
}

// Accept implements hclog.SinkAdapter.
func (w *warningList) Accept(_ string, level hclog.Level, message string, fields ...any) {
	if level < hclog.Warn {
		return
	}
	for i := 0; i+1 < len(fields); i += 2 {
		message += fmt.Sprintf(" (%v: %v)", fields[i], fields[i+1])
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines = append(w.lines, message)
}

func (w *warningList) all() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.lines)
}
