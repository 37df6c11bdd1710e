package main

import (
	"context"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// The isolation rows measure what heavy clients (heavy.go, jobs.go) do to a steady base load (baseload.go).

// isolationSize is the size of the isolation rows.
type isolationSize struct {
	values                          int // of largeBytes each, stored for the base load
	smallWrites, largeWrites, reads int // per second
	listers, listed                 int // clients, and values in one list
	watches                         int
	resumers, behind                int // watch streams, and the changes that they have missed
	deleted                         int // keys
	sustained                       int // length of sustainedRow, in units of size.duration
	compactEvery                    time.Duration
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
	extraCPU      = "server CPU above the base load"
	fileGrowth    = "file at the end / at half time"
	fileBound     = "size target"
	fileByBound   = "file at the end / size target"
	failedRuns    = "failed"
)

// listPhase is the length of each phase of listsRow, in units of size.duration.
const listPhase = 5

func (z size) sustained() time.Duration { return time.Duration(z.isolation.sustained) * z.duration }

// isolated prepares a system for an isolation row.
func isolated(measure func(*turn) sample) func(*turn) sample {
	return guarded(size.sustained, func(t *turn) sample {
		t.fillBase()
		return measure(t)
	})
}

// guarded runs a row that may overwhelm a system, for at most size.timeout more than its expected length. If the system dies or times out,
// the sample records the failure, and the measurements of the other system and of the other rows are kept.
func guarded(length func(size) time.Duration, measure func(*turn) sample) func(*turn) sample {
	return func(outer *turn) sample {
		t, found := *outer, sample{failedRuns: 1}
		ctx, cancel := context.WithTimeout(t.ctx, t.size.timeout+length(t.size))
		defer cancel()
		newHost(outer.h.out).run(func(h *host) {
			t.ctx, t.h = ctx, h
			for _, n := range t.s.cluster.Nodes {
				n.MayExit()       // the sample records it
				if !n.Running() { // it died in an earlier row
					n.Start()
				}
			}
			t.term() // waits until they serve reads
			found = measure(&t)
		})
		if outer.ctx.Err() != nil {
			outer.h.stop()
		}
		if ctx.Err() != nil {
			outer.h.Logf("    %s on %s: timed out", t.row, t.s.name)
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

// broken reports whether a round failed, a member died, or a check of the Kubernetes load failed.
func broken(rounds []sample) bool {
	return slices.ContainsFunc([]string{failedRuns, membersDown, failedWrites, wrongEvents, wrongKeys}, func(figure string) bool {
		return total(rounds, figure) > 0
	})
}

// beside runs the base load alone, then beside the heavy clients of a job, and then for a while longer: servers may still work after the
// clients have gone. The last two are measured together.
func (t *turn) beside(aloneFor time.Duration, j job, longer time.Duration) sample {
	t.term() // waits until every member has applied the setup
	t.wait(t.size.settle)
	begin, cpu := time.Now(), t.s.cpu()
	alone := t.underBaseLoad(func() { t.wait(aloneFor) })
	baseCores := (t.s.cpu() - cpu).Seconds() / time.Since(begin).Seconds()

	term, lostShort, lostUsual := t.term(), t.holdLeases(shortTTL), t.holdLeases(usualTTL)
	begin, cpu = time.Now(), t.s.cpu()
	var heavy, found sample
	// A member that has died has no memory to read; isolated reports it.
	memory, _, _ := t.peakMemory(func() {
		found = t.underBaseLoad(func() {
			heavy = t.runHeavy(j)
			t.wait(longer)
		})
	})
	maps.Copy(found, heavy)
	found[elections] = float64(t.term() - term)
	found[totalCPU] = (t.s.cpu() - cpu).Seconds()
	found[extraCPU] = max(0, found[totalCPU]-baseCores*time.Since(begin).Seconds())
	found[leasesLost], found[usualLeasesLost] = float64(lostShort()), float64(lostUsual())
	found[memoryPeak] = float64(memory)
	found[errorCount] += alone[errorCount]
	found[aloneWriteP99], found[writeSlowdown] = alone[smallWriteP99], found[smallWriteP99]/alone[smallWriteP99]
	found[aloneReadP99], found[readSlowdown] = alone[readP99], found[readP99]/alone[readP99]
	return found
}

// term returns the highest Raft term, once every running member has applied all committed entries.
func (t *turn) term() (term uint64) {
	for i, n := range t.s.cluster.Nodes {
		if !n.Running() {
			continue
		}
		err := retry(t.ctx, func(ctx context.Context) error {
			response, err := t.s.cluster.Client(i).Get(ctx, "any")
			if err == nil {
				term = max(term, response.Header.RaftTerm)
			}
			return err
		})
		if err != nil {
			t.h.Fatalf("read from %s of %s: %v", n.Name, t.s.name, err)
		}
	}
	return term
}

// retry calls f until it succeeds, for at most heavyTimeout, and returns the last error.
func retry(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, heavyTimeout)
	defer cancel()
	for {
		if err := f(ctx); err == nil || ctx.Err() != nil {
			return err
		}
		pause(ctx, errorPause)
	}
}

// listsRow measures the base load beside clients that list large ranges without a pause.
func listsRow(t *turn) sample {
	z, phase := t.size.isolation, listPhase*t.size.duration
	return t.beside(phase, job{Kind: listJob, Clients: z.listers, Keys: z.listed, Stored: z.values, Duration: phase}, 0)
}

// burst is beside for a job that ends by itself.
func (t *turn) burst(j job) sample { return t.beside(t.size.duration, j, t.size.settle) }

// watchStormRow: one client for each member opens its share of the watches, receives an event on each, and disconnects.
func watchStormRow(t *turn) sample {
	t.writeKeys(watchedKey, 0, t.size.isolation.watches, tinyValue, 0)
	return t.burst(job{Kind: watchJob, Clients: len(t.s.cluster.Nodes), Keys: t.size.isolation.watches})
}

// resumeRow: clients watch a key from its last change, which many changes of other keys have followed.
func resumeRow(t *turn) sample {
	var put *clientv3.PutResponse
	err := retry(t.ctx, func(ctx context.Context) (err error) {
		put, err = t.s.cluster.Client().Put(ctx, quietKey, "old")
		return err
	})
	if err != nil {
		t.h.Fatalf("put to %s: %v", t.s.name, err)
	}
	t.writeKeys(keysUnder("missed/"), 0, t.size.isolation.behind, tinyValue, 0)
	return t.burst(job{Kind: resumeJob, Clients: t.size.isolation.resumers, Revision: put.Header.Revision})
}

// deleteRow: one request deletes many keys.
func deleteRow(t *turn) sample {
	const prefix = "deleted/"
	t.writeKeys(keysUnder(prefix), 0, t.size.isolation.deleted, tinyValue, 0)
	return t.burst(job{Kind: deleteJob, Clients: 1, Prefix: prefix})
}

// revokeRow: a lease with many keys is revoked.
func revokeRow(t *turn) sample {
	const prefix = "leased/"
	lease := int64(t.grantLease(0, 3600))
	t.writeKeys(keysUnder(prefix), 0, t.size.isolation.deleted, tinyValue, lease)
	return t.burst(job{Kind: deleteJob, Clients: 1, Prefix: prefix, Lease: lease})
}

// sustainedRow: clients overwrite keys at full speed, with regular compactions. It counts the key and value bytes of the acknowledged
// puts of the heavy clients, and of the base load at its fixed rate.
func sustainedRow(t *turn) sample {
	z := t.size.isolation
	j := job{Kind: overwriteJob, Clients: 2 + overwriters, Duration: t.size.sustained(), Interval: z.compactEvery}
	found := t.beside(t.size.duration, j, 0)
	small, large := len(smallKey(0))+smallBytes, len(largeKey(0))+largeBytes
	perSecond := found[rate]*float64(overwriteBytes) + float64(z.smallWrites*small+z.largeWrites*large)
	live := overwriters*overwrittenAtOnce*overwriteBytes + smallKeys*small + z.values*large
	found[fileBound] = 4*perSecond*z.compactEvery.Seconds() + float64(live)
	found[fileByBound], found[fileGrowth] = found[fileAtEnd]/found[fileBound], found[fileAtEnd]/found[fileAtHalf]
	return found
}
