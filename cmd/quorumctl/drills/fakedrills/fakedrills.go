// Package fakedrills has drills for tests of the command line: they inject no faults and end as the test wants.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package fakedrills

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/drills"
	"github.com/quorumkv/quorumkv/internal/drill"
	drillcheck "github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	drillreport "github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/fault"
)

// Drills are drills that pass, unless they are told otherwise, without doing anything.
type Drills struct {
	Verdict drillreport.Verdict // "": passed
	Refusal string              // why none can be run, "" when it can
}

// Engine makes what the commands use of it. It notes what it is asked for, unless note is nil.
func (d Drills) Engine(t *testing.T, note func(string)) drills.Engine {
	if d.Verdict == "" {
		d.Verdict = drillreport.Passed
	}
	record := func(format string, args ...any) {
		if note != nil {
			note(fmt.Sprintf(format, args...))
		}
	}
	return drills.Engine{
		Scenarios: Scenarios,
		Run: func(_ context.Context, c drill.Cluster, s drill.Scenario, o drill.Options, obs drill.Observer) (
			*drillreport.Report, *history.History, error) {
			record("drill %s, %d rounds, %d clients, %v, seed %d", s.Name, o.Rounds, o.Clients, o.Duration, o.Seed)
			obs.Observe(drill.Progress{Phase: "checking that the cluster is healthy"})
			if d.Refusal != "" {
				return nil, nil, errors.New(d.Refusal)
			}
			for at := range 7 {
				p := drill.Progress{Elapsed: time.Duration(at) * time.Second, Phase: "round 1 of 1", Round: 1, Rounds: 1,
					Leader: "n1", Term: 2, Members: []drill.MemberProgress{{Name: "n1", OKPerSecond: 10, Reachable: true}}}
				if at == 3 {
					p.Line = "n1 is cut off from the others"
				}
				obs.Observe(p)
			}
			return Report(s, o, d.Verdict), History(), nil
		},
		Judge: func(*history.History) drillcheck.Result {
			r := drillcheck.Result{Checks: []drillreport.Check{
				{Promise: "no lost write", Result: drillreport.Held, Means: "What was acknowledged is there.", Looked: "12,304 operations"}}}
			if d.Verdict == drillreport.Violated {
				r.Checks[0].Result, r.Checks[0].Violations = drillreport.Broken, 1
				r.Violations = fakeViolations()
			}
			return r
		},
		StartLocal: func(_ context.Context, m drills.LocalMembers) (*drills.Cluster, error) {
			record("start %d members of %q, keep their data: %v", m.Count, m.Server, m.Keep)
			logs := t.TempDir()
			for _, name := range []string{"n1", "n2"} { // n3 has not logged anything
				if err := os.WriteFile(filepath.Join(logs, name+".log"), []byte(name+" started\n"), 0o644); err != nil {
					return nil, err
				}
			}
			c := &drills.Cluster{Cluster: fakeCluster{logs: logs}, Close: func() error { record("close"); return nil }}
			if m.Keep {
				c.Data = "/tmp/kept"
			}
			return c, nil
		},
		Reach: func(_ context.Context, s connection.Settings, token string) (*drills.Cluster, error) {
			record("reach with token %q", token)
			return &drills.Cluster{Cluster: fakeCluster{}, Close: func() error { record("close"); return nil }}, nil
		},
	}
}

// Scenarios are three drills with all that a help page may show.
func Scenarios() []drill.Scenario {
	return []drill.Scenario{
		{
			Name: "failover", Title: "The leader fails", Short: "Kill or isolate the leader",
			Does: "In each round the leader is cut off from the others, until they have elected another one. Clients go on " +
				"with all members meanwhile, and their requests are recorded.",
			Proves:         "No acknowledged write is lost when the leader fails, and writes go on soon.",
			NotProved:      "That two members may fail at once.",
			Marks:          []string{"write gap, p50: 2 s or less", "write gap, p99: 3.5 s or less"},
			NeedsProcesses: false,
		},
		{
			Name: "rolling-restart", Title: "One member after the other restarts", Short: "Restart the members in turn",
			Does: "Each member is stopped and started again.", Proves: "An upgrade costs no write.", NeedsProcesses: true,
		},
		{Name: "split-brain", Title: "Two sides", Short: "Cut the old leader off, with clients on both sides"},
	}
}

// Report is the report of a drill that ended with this verdict.
func Report(s drill.Scenario, o drill.Options, v drillreport.Verdict) *drillreport.Report {
	r := &drillreport.Report{
		Scenario: s.Name, Title: s.Title, Verdict: v, Summary: "It was only a rehearsal of the rehearsal.",
		Started: time.Date(2026, 11, 26, 15, 30, 12, 0, time.UTC), Duration: 6 * time.Second, Command: o.Command, Seed: o.Seed,
	}
	if v == drillreport.Violated {
		r.Violations = fakeViolations()
	}
	return r
}

func fakeViolations() []history.Violation {
	return []history.Violation{{Promise: "no lost write", Text: "put a=1 was acknowledged at revision 7, which has b=2",
		Ops: []history.Op{{ID: 3, Client: 1, Member: "n1", Kind: history.Put, Key: "a", Value: "1", Outcome: history.OK, Revision: 7}}}}
}

// History is the history of a drill without operations.
func History() *history.History {
	return &history.History{Prefix: "drill/", Members: []string{"n1", "n2", "n3"}, First: 1, Last: 9}
}

// LeaveHistory makes the folder of a drill that was run before.
func LeaveHistory(t *testing.T, path string) {
	t.Helper()
	if err := os.MkdirAll(path, 0o755); err != nil {
		t.Fatal(err)
	}
	file, err := os.Create(filepath.Join(path, "history.jsonl.gz"))
	if err != nil {
		t.Fatal(err)
	}
	z := gzip.NewWriter(file)
	if err := errors.Join(history.Write(z, History()), z.Close(), file.Close()); err != nil {
		t.Fatal(err)
	}
}

// fakeCluster has three members that take every fault. Its processes are there if it has logs.
type fakeCluster struct{ logs string }

func (fakeCluster) Members() []drill.Member {
	return []drill.Member{{Name: "n1", ID: 1}, {Name: "n2", ID: 2}, {Name: "n3", ID: 3}}
}

func (fakeCluster) ComingChange(context.Context) (string, error)                     { return "", nil }
func (fakeCluster) Client(int) *clientv3.Client                                      { return nil }
func (fakeCluster) SetFaults(context.Context, int, fault.Rules, time.Duration) error { return nil }

func (c fakeCluster) Processes() drill.Processes {
	if c.logs == "" {
		return nil
	}
	return fakeProcesses{logs: c.logs}
}

type fakeProcesses struct {
	drill.Processes
	logs string
}

func (p fakeProcesses) Log(i int) string { return filepath.Join(p.logs, fmt.Sprintf("n%d.log", i+1)) }
