package verdicts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const drillToken = "of-the-tests"

// blames has the guarantee that each failure must keep from being reported as held.
var blames = map[string]string{
	silentWatch: check.Watches, endlessLease: check.Leases, noHash: check.ReplicasAgree, noFencing: check.OneLockHolder, halfTransfer: check.ConstantSum,
}

// Of 160 consecutive seeds, 100 draw no failure.
var failures = testbed.Suite[failurePlan]{Name: "hidden-failures", Dir: "testdata/failures", Draw: drawFailure, Seeds: 160}

type failurePlan struct {
	Members int           `yaml:"members"`
	Drill   string        `yaml:"drill"`
	Failure string        `yaml:"failure"`
	At      time.Duration `yaml:"at"`     // since the first request
	Member  int           `yaml:"member"` // counted from 1; 0 for all
}

func drawFailure(seed uint64) failurePlan {
	rng := rand.New(rand.NewPCG(seed, 1))
	p := failurePlan{Members: testbed.Pick(rng, 3, 3, 5), Drill: testbed.Pick(rng, failover, splitBrain), Failure: noFailure}
	if seed%8 < 5 {
		p.Drill = testbed.Pick(rng, failover, failover, splitBrain, splitBrain, "handover", "minority-down", "majority-down", "disk-full")
		return p
	}
	p.Failure = testbed.Pick(rng, outage, outage, outage, silentWatch, silentWatch, endlessLease, endlessLease, noHash, noFencing, halfTransfer)
	p.At, p.Member = time.Duration(rng.IntN(7000))*time.Millisecond, rng.IntN(p.Members+1)
	if p.Failure == noFencing { // only a holder that was cut off makes a late write
		p.Drill, p.Member = splitBrain, 0
	}
	return p
}

func (p failurePlan) Validate() error {
	return errors.Join(oneOf(p.Members, 3, 5), oneOf(p.Failure, noFailure, outage, silentWatch, endlessLease, noHash, noFencing, halfTransfer))
}

func TestFailurePlans(t *testing.T) { failures.CheckPlans(t) }

func TestHiddenFailures(t *testing.T) {
	failures.Run(t, failures.Select(t), func(t *testing.T, p failurePlan, programs cluster.Release) []string {
		t.Parallel()
		proxies, endpoints := startBehindProxies(t, p, programs.Server)
		dir, rounds := filepath.Join(t.TempDir(), "report"), "--rounds=1"
		if p.Drill == failover {
			rounds = "--rounds=2"
		}
		d := cluster.Background(t, programs.Quorumctl, []string{
			"drill", p.Drill, rounds, "--clients=2", "--drills-token=" + drillToken, "--report=" + dir, "--endpoints=" + strings.Join(endpoints, ","),
		})
		d.AwaitLine("running the load before", limit)
		testbed.Sleep(t.Context(), p.At)
		for i, proxy := range proxies {
			if p.Member == 0 || p.Member == i+1 {
				proxy.begin()
			}
		}
		if code, output := d.AwaitExit(limit); code > 1 {
			t.Fatalf("exit code %d:\n%s", code, output)
		}
		r, _ := readResults(t, dir)
		t.Logf("%s with %s: %s: %s", p.Drill, p.Failure, r.Verdict, r.Summary)
		return judgeFailure(p, r)
	})
}

// startBehindProxies starts no proxy for a plan without a failure.
func startBehindProxies(t *testing.T, p failurePlan, server cluster.Program) (proxies []*proxy, endpoints []string) {
	starting <- struct{}{}
	defer func() { <-starting }()
	c := cluster.New(t, cluster.Config{
		Nodes: p.Members, Program: server, InMemory: true, Flags: []string{"--enable-drills", "--drills-token=" + drillToken, "--disk-ballast-bytes=1048576"},
	})
	for _, n := range c.Nodes {
		endpoint := n.ClientURL()
		if p.Failure != noFailure {
			proxy, url := startProxy(t, n.ClientAddr, p.Failure)
			proxies, endpoint = append(proxies, proxy), url // without TLS, a drill sends its token only to given endpoints
			n.Set("--advertise-client-urls=" + url)
		}
		endpoints = append(endpoints, endpoint)
	}
	c.StartAll()
	for i, n := range c.Nodes { // the proxies pass no HTTP
		testkit.Eventually(t, n.Name+" serves", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := c.Client(i).Get(ctx, "key")
			return err == nil
		})
	}
	return proxies, endpoints
}

func judgeFailure(p failurePlan, r *report.Report) []string {
	passed := r.Verdict == report.Passed
	blamed := slices.IndexFunc(r.Checks, func(c report.Check) bool { return c.Promise == blames[p.Failure] })
	switch {
	case p.Failure == noFailure && !passed && !wasOnlySlow(r):
		return []string{"a drill of a healthy cluster did not pass: " + r.Summary}
	case p.Failure == outage && r.Verdict == report.Violated:
		return []string{"false violation: " + r.Summary}
	case p.Failure == noFailure, p.Failure == outage && !passed, isSlowRecovery(p, r):
		return nil
	case passed:
		return []string{"false pass: " + r.Summary}
	case blamed >= 0 && r.Checks[blamed].Result.IsHeld() && r.Aborted == "":
		return []string{fmt.Sprintf("false pass of %q: %s", blames[p.Failure], r.Summary)}
	}
	return nil
}

// isSlowRecovery reports whether the outage of one member has only delayed its return from a fault, and the report shows that delay.
func isSlowRecovery(p failurePlan, r *report.Report) bool {
	name := fmt.Sprint("n", p.Member)
	wasTarget := slices.ContainsFunc(r.Rounds, func(round report.Round) bool {
		return round.Leader == name && cmp.Or(round.Healed, r.Duration) < p.At+time.Second
	})
	return p.Failure == outage && wasTarget && r.Figures.Recovery > outageLength/2
}
