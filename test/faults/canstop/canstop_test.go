package canstop

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const (
	// warmUp lets the members see each other healthy, so that stale evidence could approve a stop.
	warmUp = 3 * time.Second
	// questions is how often a refused question is asked under faults. A script that waits for an approval acts on the first one.
	questions = 3

	// Writes continue if one member acknowledges every put for steadyPeriod, within outageLimit of the stop.
	outageLimit  = 30 * time.Second
	steadyPeriod = 5 * time.Second
	putTimeout   = 5 * time.Second
	putInterval  = 250 * time.Millisecond
	valueBytes   = 4096 // several packets
)

type outcome string

const (
	rightApproval   outcome = "right approval"
	wrongApproval   outcome = "wrong approval"
	rightRefusal    outcome = "right refusal"
	needlessRefusal outcome = "needless refusal"
)

var suite = testbed.Suite[plan]{Name: "can-stop", Dir: "testdata", Draw: drawPlan, Seeds: 100}

func TestMain(m *testing.M) { suite.Main(m) }

func TestCanStop(t *testing.T) {
	cases := suite.Select(t)
	var mu sync.Mutex
	all, faultless := map[outcome]int{}, map[outcome]int{}
	t.Cleanup(func() {
		for _, o := range []outcome{rightApproval, wrongApproval, rightRefusal, needlessRefusal} {
			t.Logf("%ss: %d of %d cases, %d of them without a fault", o, all[o], len(cases), faultless[o])
		}
	})
	suite.Run(t, cases, func(t *testing.T, p plan, programs cluster.Release) []string {
		t.Parallel()
		o := run(t, p, programs)
		mu.Lock()
		defer mu.Unlock()
		if all[o]++; len(p.Steps) == 0 {
			faultless[o]++
		}
		switch {
		case o == wrongApproval:
			return []string{fmt.Sprint("the stop was approved, but no member accepted writes steadily within ", outageLimit)}
		case len(p.Steps) == 0 && o != rightApproval:
			return []string{"the stop was refused without a fault"}
		}
		return nil
	})
}

func run(t *testing.T, p plan, programs cluster.Release) outcome {
	c := startCluster(t, p, programs.Server)
	var load sync.WaitGroup
	t.Cleanup(load.Wait)
	if !p.Idle {
		load.Go(func() { writeFor(t.Context(), c.Members[0], time.Hour) })
	}
	time.Sleep(warmUp)
	c.Play(p.Steps)
	time.Sleep(p.LastStart() + p.AskAfter)

	approved, reason := c.ask(t, p, programs.Quorumctl)
	for i := 1; i < questions && !approved && len(p.Steps) > 0; i++ {
		time.Sleep(time.Second)
		approved, reason = c.ask(t, p, programs.Quorumctl)
	}
	o := judge(approved, writesContinue(t.Context(), c.stop(t, p)))
	var names []string
	for i, m := range c.Members {
		names = append(names, fmt.Sprint(i, "=", m.Name))
	}
	t.Logf("%s: %s: %s; %s of %d, whole zone: %t; %v %q", t.Name(), o, p.Describe(), p.StopWith, p.Stop, p.WholeZone, names, reason)
	return o
}

func judge(approved, continued bool) outcome {
	switch {
	case approved && continued:
		return rightApproval
	case approved:
		return wrongApproval
	case continued:
		return needlessRefusal
	}
	return rightRefusal
}

// ask runs --can-stop. Clients reach every member under every fault, so the command must give an answer.
func (c zonedCluster) ask(t *testing.T, p plan, quorumctl string) (approved bool, reason string) {
	var endpoints []string
	for _, i := range p.Ask.Among(p.Members) {
		endpoints = append(endpoints, c.Members[i].ClientURL())
	}
	slices.Sort(endpoints) // the leader is not always the first
	target := c.Members[p.Stop].Name
	if p.WholeZone {
		target = "zone=" + c.zones[c.Members[p.Stop]]
	}
	r := cluster.Run(t, quorumctl, []string{"--endpoints", strings.Join(endpoints, ","), "status", "--can-stop", target, "-w", "json"}, time.Minute)
	var answer struct {
		CanStop bool
		Reason  string
	}
	if err := json.Unmarshal([]byte(r.Stdout), &answer); err != nil || answer.CanStop != (r.Code == 0) {
		t.Fatalf("--can-stop %s: %+v", target, r)
	}
	return answer.CanStop, answer.Reason
}

func writesContinue(ctx context.Context, survivors []*testbed.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, outageLimit)
	defer cancel()
	steady := make([]bool, len(survivors))
	var writers sync.WaitGroup
	for i, m := range survivors {
		writers.Go(func() {
			if steady[i] = writeFor(ctx, m, steadyPeriod); steady[i] {
				cancel()
			}
		})
	}
	writers.Wait()
	return slices.Contains(steady, true)
}

// writeFor puts incompressible values until all puts have succeeded for a period. It returns false if ctx ends first.
func writeFor(ctx context.Context, m *testbed.Member, period time.Duration) bool {
	client, value := m.Client(), make([]byte, valueBytes)
	for since := (time.Time{}); ctx.Err() == nil; time.Sleep(putInterval) {
		rand.Read(value)
		request, cancel := context.WithTimeout(ctx, putTimeout)
		_, err := client.Put(request, m.Name, string(value))
		cancel()
		switch {
		case err != nil:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= period:
			return true
		}
	}
	return false
}
