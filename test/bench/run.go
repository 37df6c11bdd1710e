package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// bench runs rows. All of its methods run on one goroutine.
type bench struct {
	ctx      context.Context
	h        *host
	size     size
	systems  []string
	shared   bool   // one set of systems serves all rows: small sizes only
	profiles string // directory for profiles of QuorumKV; none when empty
	traces   string // the same for execution traces

	programs  map[string]cluster.Program
	security  *security          // made when it is needed first
	running   map[string]*system // when they are shared
	throttles *cluster.Throttles // set by prepare
}

func newBench(ctx context.Context, h *host, z size) *bench {
	return &bench{ctx: ctx, h: h, size: z, systems: allSystems, programs: map[string]cluster.Program{},
		running: map[string]*system{}}
}

// program finds or builds what a system runs, once.
func (b *bench) program(name string) cluster.Program {
	if p, ok := b.programs[name]; ok {
		return p
	}
	p := program(b.h, name)
	b.programs[name] = p
	return p
}

// open returns a system for a row: a new one that ends with h, or the one that is shared.
func (b *bench) open(h *host, name string, r row) *system {
	if r.everyday {
		r.nodes, r.tls = cmp.Or(r.nodes, b.size.everyday.members), r.tls || b.size.everyday.secure
	}
	nodes := r.nodes
	if nodes == 0 {
		nodes = 3
	}
	var secure *security
	shared := name
	if r.tls {
		secure, shared = b.certificates(), name+" over TLS"
	}
	if r.everyday { // these rows need all members, and leave a writer running
		shared += " everyday"
	}
	if r.distance > 0 {
		shared += " far apart"
	}
	program := b.program(name)
	flags := slices.Clone(r.flags)
	if needsPprof := b.profiles != "" || b.traces != ""; needsPprof && name == quorumKV {
		flags = append(flags, pprofFlag)
	}
	if !b.shared || r.flags != nil {
		return start(b.ctx, h, program, nodes, secure, delays{r.distance, r.syncDelay}, b.size, flags...)
	}
	if b.running[shared] == nil {
		b.running[shared] = start(b.ctx, b.h, program, 3, secure, delays{r.distance, r.syncDelay}, b.size, flags...)
	}
	return b.running[shared]
}

// prepare sets up what a row needs from the machine, before its members start. An error means that the row cannot run here.
func (b *bench) prepare(r row) (err error) {
	if r.syncDelay > 0 && os.Geteuid() != 0 {
		return errors.New("delaying syncs needs root")
	}
	if r.disk.IOPS > 0 && b.throttles == nil {
		b.throttles, err = cluster.OwnThrottles(b.h, os.TempDir(), cloudDisk)
	}
	return err
}

// systemsOf are the systems that a row is measured on.
func systemsOf(r row) []string {
	names := []string{quorumKV, etcd}
	if r.echo {
		names = append(names, echo)
	}
	if r.bare {
		names = append(names, bare)
	}
	return names
}

// alternate lets systems take turns, in an order that changes from round to round, so that whatever else happens on the machine
// meets all of them.
func alternate(names []string, more func(done int) bool, f func(name string, round int)) {
	for round := 0; more(round); round++ {
		for turn := range names {
			f(names[(turn+round)%len(names)], round)
		}
	}
}

// run measures rows that share systems, and returns their measurements. It reports whether all went well.
func (b *bench) run(group []row, progress string) (found map[string]results, ok bool) {
	first := group[0]
	var names []string
	for _, name := range systemsOf(first) {
		if slices.Contains(b.systems, name) {
			names = append(names, name)
		}
	}
	found = map[string]results{}
	for _, r := range group {
		found[r.name] = results{}
	}
	rounds := b.size.roundsOf(first)
	code := newHost(b.h.out).run(func(h *host) {
		use := b.together
		if first.fresh {
			use = b.alone
		}
		with := use(h, names, first)
		more := func(done int) bool {
			return done < rounds || b.size.untilDecided && len(names) > 1 && wantsRound(group, found, done)
		}
		alternate(names, more, func(name string, round int) {
			with(name, func(h *host, s *system) {
				for _, r := range group {
					sample := b.measure(h, r, s, round)
					found[r.name][name] = append(found[r.name][name], sample)
					b.h.Logf("%s %-13s round %d/%d  %-8s  %s", progress, r.name, round+1, max(rounds, round+1), name, r.summary(sample))
				}
			})
		})
	})
	return found, code == 0
}

// together starts systems that run side by side until h ends. What it returns calls a function with one of them.
func (b *bench) together(h *host, names []string, r row) func(name string, f func(*host, *system)) {
	systems := map[string]*system{}
	for _, name := range names {
		systems[name] = b.open(h, name, r)
	}
	return func(name string, f func(*host, *system)) { f(h, systems[name]) }
}

// alone is together for systems that are started for each call, and end with it.
func (b *bench) alone(_ *host, _ []string, r row) func(name string, f func(*host, *system)) {
	return func(name string, f func(*host, *system)) {
		if newHost(b.h.out).run(func(h *host) { f(h, b.open(h, name, r)) }) != 0 {
			panic(quit{}) // it has said why
		}
	}
}

// measure gives a row its turn on one system.
func (b *bench) measure(h *host, r row, s *system, round int) sample {
	if b.ctx.Err() != nil {
		h.stop()
	}
	// What one system left to be written must not meet the other's syncs.
	unix.Sync()
	runtime.GC()
	t := &turn{ctx: b.ctx, h: h, s: s, size: b.size, row: r.name, round: round, quietDisk: r.quietDisk}
	if r.disk.IOPS > 0 {
		t.throttles = b.throttles.With(r.disk)
	}
	if s.name == quorumKV {
		t.profiles, t.traces = b.profiles, b.traces
	}
	if t.profiles != "" && !r.fresh {
		defer t.profile(t.size.duration).end()
	}
	t.observer = t.observe(fmt.Sprintf("%s-%d", r.name, round+1))
	found := r.measure(t)
	maps.Copy(found, t.observer.end())
	return found
}

// summary is what the progress says of a sample: the figures that the table will have.
func (r row) summary(s sample) string {
	if s[failedRuns] > 0 {
		return failedRuns
	}
	var texts []string
	for _, l := range r.lines {
		texts = append(texts, fmt.Sprintf("%s %s", l.figure, l.unit(s[l.figure])))
	}
	return strings.Join(texts, ", ")
}

// groups puts the selected rows together that share systems. It runs no row twice and keeps the order of the list.
func groups(names []string) (all [][]row, err error) {
	for _, n := range names {
		if !slices.Contains(rowNames(), n) {
			return nil, fmt.Errorf("row %q: want some of %s", n, strings.Join(rowNames(), ", "))
		}
	}
	index := map[string]int{}
	for _, r := range rows {
		if !slices.Contains(names, r.name) {
			continue
		}
		leader := r.name
		if r.with != "" {
			leader = r.with
		}
		if i, ok := index[leader]; ok {
			all[i] = append(all[i], r)
			continue
		}
		index[leader] = len(all)
		all = append(all, []row{r})
	}
	return all, nil
}

// elapsed prints a time for people who wait.
func elapsed(since time.Time) string { return time.Since(since).Round(time.Second).String() }
