package main

import (
	"fmt"
	"maps"
	"path/filepath"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/kubeload"
)

// Names of the figures of an observer.
const (
	slowestRequest = "slowest request"
	idleStall      = "idle oversleep"
	plainSync      = "plain fsync"
	stealTime      = "CPU steal"
	reclaimed      = "memory reclaim"

	startedAt     = " at" // suffix for the start of a period, in seconds since 1970
	duringSlowest = " during the slowest request"
)

const clockFormat = "15:04:05.000Z"

// observer relates the slowest request of a round to the stalls of the machine. A nil observer ignores requests.
type observer struct {
	t          *turn
	name       string
	begin      time.Time
	stopProbes func() (probeLog, error)
	tracer     *tracer // nil without -traces

	mu       sync.Mutex // guards the fields below
	measured time.Time  // the end of the setup; zero until then
	noted    period     // the slowest request that was passed to note
	load     *kubeload.Load
}

// observe starts the probes, and traces the members if t.traces is set. The name labels the output and the directory of the traces.
func (t *turn) observe(name string) *observer {
	o := &observer{t: t, name: name, begin: time.Now()}
	var file string
	if !t.quietDisk {
		file = filepath.Join(t.h.TempDir(), "probe")
	}
	stop, err := startProbes(file)
	t.check("start the probes", err)
	o.stopProbes = stop
	t.h.Cleanup(func() { _, _ = stop() }) // for a round that fails before end
	if t.traces != "" {
		o.tracer = startTracer(t.ctx, t.s, o.slowest)
		t.h.Cleanup(o.tracer.abort)
	}
	return o
}

// endSetup excludes the time before its first call from the figures.
func (o *observer) endSetup() {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.measured.IsZero() {
		o.measured = time.Now()
	}
}

// note records a measured request that has just ended.
func (o *observer) note(request period) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if request.Length > o.noted.Length {
		o.noted = request
	}
}

// follow ends the setup, and records the writes of a Kubernetes load from then on.
func (o *observer) follow(load *kubeload.Load) {
	o.endSetup()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.load = load
}

// slowest returns the slowest request so far, or the zero period.
func (o *observer) slowest() period {
	o.mu.Lock()
	defer o.mu.Unlock()
	slowest := o.noted
	if o.load != nil {
		for due, latency := range o.load.EndedSince(o.measured, kubeload.Watched...) {
			if latency > slowest.Length {
				slowest = period{due, latency}
			}
		}
	}
	return slowest
}

// end stops the probes, logs the stalls, saves the traces and returns the figures.
func (o *observer) end() sample {
	round, slowest := periodSince(o.begin), o.slowest()
	if !o.measured.IsZero() {
		round = periodSince(o.measured)
	}
	log, err := o.stopProbes()
	o.t.check("run the probes", err)
	found := stallFigures(log, round, slowest)
	text := stallText(found)
	o.t.h.Logf("    %s on %s: %s", o.name, o.t.s.name, text)
	if o.load != nil {
		maps.Copy(found, o.countStalls(log))
	}
	if o.tracer != nil {
		o.t.check("save the traces", o.tracer.save(o.t.h, filepath.Join(o.t.traces, o.name), slowest, text))
	}
	return found
}

// countStalls returns the figures for the stalls of the Kubernetes load, and logs each stall of QuorumKV.
func (o *observer) countStalls(log probeLog) sample {
	found := sample{stalls: 0, ownStalls: 0}
	for _, s := range findStalls(o.load.EndedSince(o.measured, kubeload.Watched...), log) {
		found[stalls]++
		if !s.explained() {
			found[ownStalls]++
		}
		if o.t.s.name == quorumKV {
			o.t.h.Logf("      %v", s)
		}
	}
	return found
}

// stallFigures leaves out what was not measured, such as an fsync during a request that fell between two of them.
func stallFigures(log probeLog, round, slowest period) sample {
	found := sample{stealTime: log.Steals.during(round), reclaimed: log.Reclaims.during(round)}
	add := func(name string, p period) {
		if p.Length > 0 {
			found[name], found[name+startedAt] = p.Length.Seconds(), float64(p.Start.UnixMilli())/1e3
		}
	}
	add(slowestRequest, slowest)
	for name, all := range map[string][]period{idleStall: log.Oversleeps, plainSync: log.Syncs} {
		add(name, longestDuring(all, round))
		if p := longestDuring(all, slowest); p.Length > 0 {
			found[name+duringSlowest] = p.Length.Seconds()
		}
	}
	if slowest.Length > 0 {
		found[stealTime+duringSlowest] = log.Steals.during(slowest)
		found[reclaimed+duringSlowest] = log.Reclaims.during(slowest)
	}
	return found
}

func stallText(found sample) string {
	figure := func(name, suffix string) string {
		value, measured := found[name+suffix]
		if !measured {
			return name + " not sampled"
		}
		start, timed := found[name+suffix+startedAt]
		return name + " " + seconds(value) + only(timed, " at "+clock(start))
	}
	probes := func(suffix string) string {
		return fmt.Sprintf("%s, %s, %s, %s %s", figure(idleStall, suffix), figure(plainSync, suffix), figure(stealTime, suffix),
			reclaimed, inBytes(found[reclaimed+suffix]))
	}
	return fmt.Sprintf("%s%s; whole round: %s", figure(slowestRequest, ""),
		only(found[slowestRequest] > 0, " (during it: "+probes(duringSlowest)+")"), probes(""))
}
