package main

import (
	"context"
	"time"
)

// The isolation rows measure what heavy clients (heavy.go) do to a steady base load (baseload.go).

// isolationSize is the size of the isolation rows.
type isolationSize struct {
	values                          int // of largeBytes each, stored for the base load
	smallWrites, largeWrites, reads int // per second
	listers, listed                 int // clients, and values in one list
}

// Names of the figures of the isolation rows.
const (
	writeSlowdown = "small writes p99 / alone"
	readSlowdown  = "reads p99 / alone"
	aloneWriteP99 = "small writes p99 alone"
	aloneReadP99  = "reads p99 alone"
	elections     = "elections"
	membersDown   = "members that died"
	totalCPU      = "server CPU"
	failedRuns    = "failed"
)

// listPhase is the length of each phase of listsRow, in units of size.duration.
const listPhase = 5

// isolated prepares a system for an isolation row. If the system dies or times out, the sample records the failure, and the
// measurements of the other system and of the other rows are kept.
func isolated(measure func(*turn) sample) func(*turn) sample {
	return func(outer *turn) sample {
		t, found := *outer, sample{failedRuns: 1}
		newHost(outer.h.out).run(func(h *host) {
			t.h = h
			for _, n := range t.s.cluster.Nodes {
				if !n.Running() { // it died in an earlier row
					n.Start()
				}
			}
			t.fillBase()
			found = measure(&t)
		})
		if t.ctx.Err() != nil {
			outer.h.stop()
		}
		found[membersDown] = 0
		for _, n := range t.s.cluster.Nodes {
			if !n.Running() {
				found[membersDown]++
			}
		}
		return found
	}
}

// beside runs the base load alone for the given time, and then beside the heavy clients of a job.
func (t *turn) beside(aloneFor time.Duration, j job) sample {
	t.term() // waits until every member has applied the setup
	t.wait(t.size.settle)
	alone := t.underBaseLoad(func() { t.wait(aloneFor) })

	term, cpu := t.term(), t.s.cpu()
	var heavy, found sample
	// A member that has died has no memory to read; isolated reports it.
	memory, _, _ := t.peakMemory(func() {
		found = t.underBaseLoad(func() { heavy = t.runHeavy(j) })
	})
	found[elections] = float64(t.term() - term)
	found[totalCPU] = (t.s.cpu() - cpu).Seconds()
	found[memoryPeak] = float64(memory)
	found[errorCount] += alone[errorCount]
	found[aloneWriteP99], found[writeSlowdown] = alone[smallWriteP99], found[smallWriteP99]/alone[smallWriteP99]
	found[aloneReadP99], found[readSlowdown] = alone[readP99], found[readP99]/alone[readP99]
	for name, v := range heavy {
		found[name] = v
	}
	return found
}

// term returns the highest Raft term, once every running member has applied all committed entries.
func (t *turn) term() (term uint64) {
	ctx, cancel := context.WithTimeout(t.ctx, heavyTimeout)
	defer cancel()
	for i, n := range t.s.cluster.Nodes {
		for n.Running() {
			response, err := t.s.cluster.Client(i).Get(ctx, "any")
			if err == nil {
				term = max(term, response.Header.RaftTerm)
				break
			}
			if ctx.Err() != nil {
				t.h.Fatalf("read from %s of %s: %v", n.Name, t.s.name, err)
			}
			pause(ctx, errorPause)
		}
	}
	return term
}

// listsRow measures the base load beside clients that list large ranges without a pause.
func listsRow(t *turn) sample {
	z, phase := t.size.isolation, listPhase*t.size.duration
	return t.beside(phase, job{Kind: listJob, Clients: z.listers, Keys: z.listed, Stored: z.values, Duration: phase})
}
