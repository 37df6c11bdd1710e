package availability

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// TestNeverWorseThanEtcd runs every kind of client through each event, on QuorumKV and on etcd.
func TestNeverWorseThanEtcd(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	hosts.Require(t)
	listed, seed := readExceptions(t), testkit.Seed(t)
	for _, e := range selectEvents(t) {
		t.Run(e.name, func(t *testing.T) {
			suspects := slices.DeleteFunc(allCells(e.name), listed.covers)
			var runs []comparison
			for len(suspects) > 0 && len(runs) <= *repetitions {
				run := e.compare(t, seed+uint64(len(runs)), len(runs)+1)
				fmt.Printf("\n%s, run %d (QuorumKV / etcd):\n%s", e.name, len(runs)+1, run.markdown(e.name, listed))
				runs = append(runs, run)
				suspects = slices.DeleteFunc(suspects, func(c cell) bool { return !run.isWorse(c) && !e.breaksGuarantee(c, run) })
			}
			for _, c := range suspects {
				t.Errorf("%s: %s", c, describeCell(c, runs))
			}
			if t.Failed() {
				t.Logf("repeat with: %s=%d make suite NAME=never-worse EVENTS=%s PAIRS=%d%s", testkit.SeedEnv, seed, e.name, *pairClients, testbed.CommitOption())
			}
		})
	}
}

// compare runs both systems at the same time, so that other load on the machine affects both.
func (e clusterEvent) compare(t *testing.T, seed uint64, number int) (c comparison) {
	var running sync.WaitGroup
	for program, result := range map[cluster.Program]*tallies{cluster.QuorumKV(t): &c.ours, cluster.Etcd(t): &c.etcd} {
		running.Go(func() {
			t.Run(fmt.Sprintf("%s-%d-%s", e.name, number, program.Name), func(t *testing.T) { *result = e.observe(t, program, seed) })
		})
	}
	if running.Wait(); t.Failed() {
		t.FailNow()
	}
	return c
}

// observe takes one system and all clients through the event.
func (e clusterEvent) observe(t *testing.T, program cluster.Program, seed uint64) tallies {
	s := layOutForClients(t, program)
	if e.prepare == nil {
		s.startWithData()
	} else {
		e.prepare(s)
	}
	rng := rand.New(rand.NewPCG(seed, 0))
	all := startClients(s, e, rng)
	if e.prepare == nil {
		all.awaitReady()
		for _, c := range all.clients {
			if c.beforeEvent != nil {
				c.beforeEvent()
			}
		}
		time.Sleep(jitter(rng, time.Second)) // any phase of the heartbeats, health checks and renewals
	}

	s.begin = time.Now()
	s.end = s.begin.Add(e.length())
	all.beginEvent(s.end)
	s.AppendLog(failureLog, "%s the event begins; its member is %s\n", clock(s.begin), s.Members[e.victim].Name)
	for _, step := range testbed.MustParse(e.steps) {
		s.Begin(step)
	}
	if e.script != nil {
		e.script(s)
	}
	time.Sleep(time.Until(s.end))
	s.heal()
	s.awaitRecovery()
	s.AppendLog(failureLog, "%s the clients get time to recover\n", clock(time.Now()))
	return all.finish()
}

// awaitRecovery waits until every member serves. A member of etcd can need minutes to catch up on a busy machine. That is no fault of
// QuorumKV, so the run then continues, and counts the clients that depend on that member.
func (s *system) awaitRecovery() {
	if !s.Cluster.Program.IsEtcd() {
		s.awaitServing()
		return
	}
	deadline := time.Now().Add(recoveryLimit)
	for _, m := range s.Members {
		for !s.serves(m) && time.Now().Before(deadline) {
			time.Sleep(100 * time.Millisecond)
		}
	}
}
