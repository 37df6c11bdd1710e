package conditions

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/cluster"
)

const (
	warmUp          = 2 * time.Second
	betweenFaults   = 5 * time.Second
	measurement     = 30 * time.Second // from the start of the last fault
	recoveryTimeout = time.Minute

	overloadStall = 500 * time.Millisecond // half of the election timeout
	maxRuns       = 3
)

// lastFault returns the time from the start of the load to the start of the last fault.
func (p plan) lastFault() time.Duration { return warmUp + time.Duration(len(p.faults)-1)*betweenFaults }

func TestFaults(t *testing.T) {
	seeds := selectedSeeds(t, faultSeedsEnv)
	if len(seeds) == 0 {
		seeds = slices.AppendSeq(slices.Sorted(maps.Keys(namedFaultSeeds)), testkit.Seeds(t, len(faultKinds)))
	}
	for _, d := range knownDifferences {
		t.Logf("known difference: %s", d.reason)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			p := drawPlan(seed)
			if !p.has(limitedDisk) { // with cgroup v2, disk limits can only be prepared while no member runs
				t.Parallel()
			}
			logs := keepLogsOnFailure(t)
			for _, problem := range comparePlan(t, p, logs) {
				t.Errorf("fault seed %d: %s", seed, problem)
			}
			if t.Failed() {
				t.Logf("server logs: %s\nrepeat with: make conditions FAULT_SEEDS=%d", logs, seed)
			}
		})
	}
}

// comparePlan returns the problems of the last run. It repeats a run in which requests have failed on an overloaded machine.
func comparePlan(t *testing.T, p plan, logs string) []string {
	for run := 1; ; run++ {
		var theirs, ours outcome
		var stall time.Duration
		name := fmt.Sprint("run=", run)
		if !t.Run(name, func(t *testing.T) { theirs, ours, stall = runPlan(t, p, filepath.Join(logs, name)) }) {
			return nil // the subtest has reported its error
		}
		problems, notes := judge(p, theirs, ours)
		notes = append(notes, fmt.Sprint("longest stall of the test process: ", stall.Round(time.Millisecond)))
		t.Logf("%s: %v\netcd: %vQuorumKV: %v%s", t.Name(), p, theirs, ours, strings.Join(notes, "\n"))
		if len(problems) == 0 || stall < overloadStall || run == maxRuns || ours.exited != nil || ours.recovery != nil {
			return problems
		}
		t.Logf("repeating the run, because the machine was overloaded: %s", strings.Join(problems, "; "))
	}
}

// longestStall measures for how long the test process, which forwards all packets, waits for a processor.
func longestStall(duration time.Duration) (longest time.Duration) {
	const interval = 50 * time.Millisecond
	for end := time.Now().Add(duration); time.Now().Before(end); {
		begin := time.Now()
		time.Sleep(interval)
		longest = max(longest, time.Since(begin)-interval)
	}
	return longest
}

// keepLogsOnFailure returns a directory for server logs. A directory that the user has chosen is always kept.
func keepLogsOnFailure(t *testing.T) string {
	if dir := requestedLogDir(t); dir != "" {
		return dir
	}
	dir, err := os.MkdirTemp("", "quorumkv-conditions-")
	testkit.Must(t, err)
	t.Cleanup(func() {
		if !t.Failed() {
			testkit.Must(t, os.RemoveAll(dir))
		}
	})
	return dir
}

// runPlan runs both systems at the same time, so that other load on the machine affects both.
func runPlan(t *testing.T, p plan, logs string) (theirs, ours outcome, stall time.Duration) {
	t.Log(p)
	etcd := newTestbed(t, cluster.Etcd(t), p, filepath.Join(logs, "etcd"))
	quorumkv := newTestbed(t, cluster.QuorumKV(t), p, filepath.Join(logs, "quorumkv"))
	etcd.cluster.StartAll()
	quorumkv.cluster.StartAll()
	var running sync.WaitGroup
	running.Go(etcd.prepare)
	running.Go(quorumkv.prepare)
	if running.Wait(); t.Failed() {
		t.FailNow()
	}
	running.Go(func() { theirs = etcd.measure() })
	running.Go(func() { ours = quorumkv.measure() })
	stall = longestStall(p.lastFault() + measurement)
	running.Wait()
	return theirs, ours, stall
}

func (b *testbed) prepare() {
	b.firstTerm = b.assignRoles()
	b.probes = b.newProbes()
}

// measure injects the faults under load, removes them when the last request has finished, and waits for the recovery.
func (b *testbed) measure() (o outcome) {
	o.firstTerm = b.firstTerm
	for _, m := range b.byRole {
		o.members = append(o.members, m.Name)
	}
	o.series = make([]series, len(b.probes))
	lastFault := b.plan.lastFault()
	o.begin = time.Now().Add(lastFault)

	ctx, heal := context.WithCancel(b.t.Context())
	var load, faults sync.WaitGroup
	for i, p := range b.probes {
		load.Go(func() { o.series[i] = series{p.name, p.run(ctx, lastFault+measurement)[lastFault/probeInterval:]} })
	}
	for i, f := range b.plan.faults {
		// Between two requests, the members' Raft logs are equal, which makes the choice of a new leader repeatable.
		faults.Go(func() { b.injectAfter(ctx, warmUp+time.Duration(i)*betweenFaults+probeInterval/2, f) })
	}
	load.Wait()
	heal()
	faults.Wait()
	o.exited = b.exited()
	o.lastTerm, o.recovery = b.awaitServing()
	return o
}

// injectAfter returns when the fault has ended on all of its members.
func (b *testbed) injectAfter(ctx context.Context, delay time.Duration, f fault) {
	sleep(ctx, delay)
	if f.duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.duration)
		defer cancel()
	}
	var injecting sync.WaitGroup
	for _, m := range b.byRole {
		if f.target.includes(m.role) {
			injecting.Go(func() { f.inject(ctx, m, f.strength) })
		}
	}
	injecting.Wait()
}
