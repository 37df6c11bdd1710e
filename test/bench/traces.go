package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	pprofFlag = "--enable-pprof"
	tracePath = "/debug/pprof/trace?seconds=2"
	// traceLead is kept before the slowest request, because the cause of a stall may precede it.
	traceLead  = 500 * time.Millisecond
	traceRetry = 200 * time.Millisecond
)

// tracer takes consecutive execution traces of members. It holds them in memory, so that they do not load the disk under test.
type tracer struct {
	ctx     context.Context
	abort   context.CancelFunc
	s       *system
	client  *http.Client
	slowest func() period
	ending  atomic.Bool
	running sync.WaitGroup
	members []*memberTraces
}

type memberTraces struct {
	node    *cluster.Node
	windows []traceWindow
	err     error // of the last failed trace
}

type traceWindow struct {
	period
	data []byte
}

func (w traceWindow) shows(request period) bool {
	return w.overlaps(period{request.Start.Add(-traceLead), request.Length + traceLead})
}

// startTracer traces the current members of a system.
func startTracer(ctx context.Context, s *system, slowest func() period) *tracer {
	r := &tracer{s: s, slowest: slowest, client: &http.Client{Transport: &http.Transport{TLSClientConfig: s.secure}}}
	r.ctx, r.abort = context.WithCancel(ctx)
	for _, n := range s.cluster.Nodes {
		m, url := &memberTraces{node: n}, n.ClientURL()+tracePath
		r.members = append(r.members, m)
		r.running.Go(func() { r.record(m, url) })
	}
	return r
}

func (r *tracer) record(m *memberTraces, url string) {
	for !r.ending.Load() && r.ctx.Err() == nil {
		begin := time.Now()
		data, err := download(r.ctx, r.client, url)
		if err != nil { // some rows stop members
			m.err = err
			pause(r.ctx, traceRetry)
			continue
		}
		m.windows = append(m.windows, traceWindow{periodSince(begin), data})
		if slowest := r.slowest(); !r.ending.Load() { // a request that ends after the round must not displace any window
			m.prune(slowest, time.Now())
		}
	}
}

// prune keeps the windows that show the slowest request, or that may show a request that is still in flight.
func (m *memberTraces) prune(slowest period, now time.Time) {
	inFlight := period{now.Add(-requestTimeout), requestTimeout}
	m.windows = slices.DeleteFunc(m.windows, func(w traceWindow) bool { return !w.shows(slowest) && !w.shows(inFlight) })
}

// save waits for the current windows. It writes those that show the request to a directory in dir, with the server logs and a summary.
func (r *tracer) save(h *host, dir string, request period, summary string) error {
	r.ending.Store(true)
	r.running.Wait()
	r.client.CloseIdleConnections()
	if request.Length == 0 {
		return nil
	}
	const stamp = "150405.000"
	dir = filepath.Join(dir, request.Start.UTC().Format(stamp)) // keeps repeated runs apart
	err := os.MkdirAll(dir, 0o777)
	write := func(name string, data []byte) {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), data, 0o666))
	}
	for _, m := range r.members {
		kept := slices.DeleteFunc(m.windows, func(w traceWindow) bool { return !w.shows(request) })
		if len(kept) == 0 {
			h.Logf("    no trace of %s shows the slowest request; the last error: %v", m.node.Name, m.err)
		}
		for _, w := range kept {
			name := m.node.Name + "-" + w.Start.UTC().Format(stamp) + ".trace"
			write(name, w.data)
			summary += fmt.Sprintf("\n%s: the request lasts from about %.3f s to %.3f s", name,
				request.Start.Sub(w.Start).Seconds(), request.end().Sub(w.Start).Seconds())
		}
	}
	for _, n := range r.s.cluster.Nodes {
		write(n.Name+".log", []byte(strings.Join(n.Log(math.MaxInt), "\n")+"\n"))
	}
	write("slowest.txt", []byte(summary+"\n"))
	if err == nil {
		h.Logf("    the traces are in %s", dir)
	}
	return err
}
