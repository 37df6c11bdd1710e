package canstop

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/cluster"
	"github.com/quorumkv/quorumkv/test/hosts"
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

var suite = hosts.Suite{Target: "can-stop", Env: "QUORUMKV_CAN_STOP"}

func TestMain(m *testing.M) { suite.Main(m) }

func TestCanStop(t *testing.T) {
	seeds := suite.Seeds(t)
	if len(seeds) == 0 {
		seeds = slices.AppendSeq(slices.Sorted(maps.Keys(namedSeeds)), testkit.Seeds(t, 100))
	}
	outcomes := make([]outcome, len(seeds))
	t.Cleanup(func() { summarize(t, seeds, outcomes) })
	for i, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			p := drawPlan(seed)
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("%v\nrepeat with: make can-stop SEEDS=%d", p, seed)
				}
			})
			outcomes[i] = run(t, p)
			if outcomes[i] == wrongApproval {
				t.Errorf("the stop was approved, but no member accepted writes steadily within %v", outageLimit)
			} else if len(p.faults) == 0 && outcomes[i] != rightApproval {
				t.Error("the stop was refused without a fault")
			}
		})
	}
}

func summarize(t *testing.T, seeds []uint64, outcomes []outcome) {
	all, faultless := map[outcome]int{}, map[outcome]int{}
	for i, o := range outcomes {
		all[o]++
		if len(drawPlan(seeds[i]).faults) == 0 {
			faultless[o]++
		}
	}
	for _, o := range []outcome{rightApproval, wrongApproval, rightRefusal, needlessRefusal} {
		t.Logf("%ss: %d of %d cases, %d of them without a fault", o, all[o], len(seeds), faultless[o])
	}
}

func run(t *testing.T, p plan) outcome {
	b := startTestbed(t, p)
	var load sync.WaitGroup
	t.Cleanup(load.Wait)
	if !p.idle {
		load.Go(func() { b.members[0].writeFor(t.Context(), time.Hour) })
	}
	time.Sleep(warmUp)
	for _, f := range p.faults {
		f.inject(b.members[f.member], b.members[f.peer])
	}
	time.Sleep(p.faultAge)

	approved, reason := b.ask(t, p)
	for i := 1; i < questions && !approved && len(p.faults) > 0; i++ {
		time.Sleep(time.Second)
		approved, reason = b.ask(t, p)
	}
	var stopped, survivors []*member
	var names []string
	for i, m := range b.members {
		names = append(names, fmt.Sprint(i, "=", m.Name))
		if i == p.target || p.zone && m.zone == b.members[p.target].zone {
			stopped = append(stopped, m)
		} else {
			survivors = append(survivors, m)
		}
	}
	stop(stopped, p.method)
	o := judge(approved, writesContinue(t.Context(), survivors))
	t.Logf("%s: %s: %v; %v %q", t.Name(), o, p, names, reason)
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
func (b *testbed) ask(t *testing.T, p plan) (approved bool, reason string) {
	endpoints, target := strings.Join(b.cluster.Endpoints(), ","), b.members[p.target].Name
	if p.asked != allMembers {
		endpoints = b.members[p.asked].ClientURL()
	}
	if p.zone {
		target = "zone=" + b.members[p.target].zone
	}
	r := cluster.Run(t, cluster.Quorumctl(t), []string{"--endpoints", endpoints, "status", "--can-stop", target, "-w", "json"}, time.Minute)
	var answer struct {
		CanStop bool
		Reason  string
	}
	if err := json.Unmarshal([]byte(r.Stdout), &answer); err != nil || answer.CanStop != (r.Code == 0) {
		t.Fatalf("--can-stop %s: %+v", target, r)
	}
	return answer.CanStop, answer.Reason
}

func writesContinue(ctx context.Context, survivors []*member) bool {
	ctx, cancel := context.WithTimeout(ctx, outageLimit)
	defer cancel()
	steady := make([]bool, len(survivors))
	var writers sync.WaitGroup
	for i, m := range survivors {
		writers.Go(func() {
			if steady[i] = m.writeFor(ctx, steadyPeriod); steady[i] {
				cancel()
			}
		})
	}
	writers.Wait()
	return slices.Contains(steady, true)
}

// writeFor puts incompressible values until all puts have succeeded for a period. It returns false if ctx ends first.
func (m *member) writeFor(ctx context.Context, period time.Duration) bool {
	value := make([]byte, valueBytes)
	for since := (time.Time{}); ctx.Err() == nil; time.Sleep(putInterval) {
		rand.Read(value)
		request, cancel := context.WithTimeout(ctx, putTimeout)
		_, err := m.client.Put(request, m.Name, string(value))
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
