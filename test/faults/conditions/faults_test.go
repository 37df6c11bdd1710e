package conditions

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const (
	warmUp          = 2 * time.Second
	measurement     = 30 * time.Second // from the start of the last fault
	recoveryTimeout = time.Minute
	gracePeriod     = 30 * time.Second // the default of Kubernetes

	overloadStall = 500 * time.Millisecond // half of the election timeout
	maxRuns       = 3
)

var olderRelease = flag.String("old", "", "compare this commit, instead of etcd, with a cluster that mixes it with the current build")

var faultsSuite = testbed.Suite[plan]{
	Name: "random-faults", Dir: "testdata/faults", Draw: drawPlan, Seeds: len(drawnFaults),
}

// leadIn returns the time from the start of the load to the start of the measurement.
func (p plan) leadIn() time.Duration { return warmUp + p.LastStart() + p.MeasureAfter }

func TestFaults(t *testing.T) {
	cases := faultsSuite.Select(t)
	for _, d := range knownDifferences {
		t.Logf("known difference: %s", d.reason)
	}
	faultsSuite.Run(t, cases, func(t *testing.T, p plan, programs cluster.Release) []string {
		if !p.Has(testbed.LimitedDisk) { // with cgroup v2, disk limits can only be prepared while no member runs
			t.Parallel()
		}
		return comparePlan(t, p, programs.Server, keepLogsOnFailure(t))
	})
}

// comparePlan returns the problems of the last run. It repeats a run in which requests have failed on an overloaded machine.
func comparePlan(t *testing.T, p plan, server cluster.Program, logs string) []string {
	for run := 1; ; run++ {
		var theirs, ours outcome
		var stall time.Duration
		name := fmt.Sprint("run=", run)
		if !t.Run(name, func(t *testing.T) { theirs, ours, stall = runPlan(t, p, server, filepath.Join(logs, name)) }) {
			t.FailNow() // the subtest has reported its error
		}
		problems, notes := judge(p, theirs, ours)
		notes = append(notes, fmt.Sprint("longest stall of the test process: ", stall.Round(time.Millisecond)))
		t.Logf("%s: %v\n%v%v%s", t.Name(), p.Describe(), theirs, ours, strings.Join(notes, "\n"))
		onlyRequestsFailed := len(problems) > 0 && ours.exited == nil && ours.recovery == nil
		if overloaded := stall >= overloadStall; !onlyRequestsFailed || !overloaded || run == maxRuns {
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
	dir := requestedLogDir(t)
	temporary := dir == ""
	if temporary {
		var err error
		dir, err = os.MkdirTemp("", "quorumkv-conditions-")
		testkit.Must(t, err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("server logs: %s", dir)
		} else if temporary {
			testkit.Must(t, os.RemoveAll(dir))
		}
	})
	return dir
}

// A lineup has the programs of one cluster. Its members take them in turn.
type lineup struct {
	name     string
	programs []cluster.Program
}

// lineups returns etcd and the server under test. With an older release, it returns that release and a cluster that mixes the two.
func lineups(t *testing.T, server cluster.Program) (reference, tested lineup) {
	commit := *olderRelease
	if commit == "" {
		return lineup{"etcd", []cluster.Program{cluster.Etcd(t)}}, lineup{"QuorumKV", []cluster.Program{server}}
	}
	release, err := cluster.Released(commit)
	testkit.Must(t, err)
	older := release.Server
	return lineup{commit, []cluster.Program{older}}, lineup{"the mixed cluster", []cluster.Program{server, older}}
}

// runPlan runs both systems at the same time, so that other load on the machine affects both.
func runPlan(t *testing.T, p plan, server cluster.Program, logs string) (theirs, ours outcome, stall time.Duration) {
	referenceLineup, testedLineup := lineups(t, server)
	reference := newTrial(t, referenceLineup, p, filepath.Join(logs, referenceLineup.name))
	quorumkv := newTrial(t, testedLineup, p, filepath.Join(logs, "quorumkv"))
	reference.bed.Start()
	quorumkv.bed.Start()
	var running sync.WaitGroup
	running.Go(reference.prepare)
	running.Go(quorumkv.prepare)
	if running.Wait(); t.Failed() {
		t.FailNow()
	}
	running.Go(func() { theirs = reference.measure() })
	running.Go(func() { ours = quorumkv.measure() })
	stall = longestStall(p.leadIn() + measurement)
	running.Wait()
	return theirs, ours, stall
}
