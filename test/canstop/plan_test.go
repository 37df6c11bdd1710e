package canstop

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// A plan is one test case. It numbers the members from the first leader, which is 0.
type plan struct {
	members  int
	faults   []fault
	idle     bool          // no client writes before the stop, so no request reveals a fault
	faultAge time.Duration // when the question is asked
	asked    int           // the only endpoint of quorumctl, or allMembers
	target   int
	zone     bool // stop the target's whole zone
	method   stopMethod
}

const allMembers = -1

type stopMethod string

const (
	terminate stopMethod = "SIGTERM"
	kill      stopMethod = "SIGKILL"
	powerOff  stopMethod = "power-off" // the peers see no connection close
)

type fault struct {
	*faultKind
	member, peer int
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func drawPlan(seed uint64) plan {
	rng := rand.New(rand.NewPCG(seed, 0))
	p := plan{members: pick(rng, 3, 3, 5), idle: pick(rng, false, true), method: pick(rng, terminate, kill, powerOff)}
	p.faultAge = pick(rng, 5*time.Second, 15*time.Second)
	p.asked = pick(rng, allMembers, rng.IntN(p.members))
	p.target = pick(rng, 0, rng.IntN(p.members)) // the leader's stop needs the most from the others
	p.zone = rng.IntN(6) < p.members-1
	for range pick(rng, 0, 1, 1, 1, 1, 2, 2, p.members/2+1) {
		f := fault{faultKind: pick(rng, pick(rng, linkFaults, linkFaults, hostFaults, diskFaults, diskFaults)...), member: rng.IntN(p.members)}
		f.peer = (f.member + 1 + rng.IntN(p.members-1)) % p.members
		p.faults = append(p.faults, f)
	}
	return p
}

func (p plan) String() string {
	parts := []string{fmt.Sprint(p.members, " members")}
	if p.idle {
		parts[0] += ", idle"
	}
	for _, f := range p.faults {
		parts = append(parts, strings.NewReplacer("$member", fmt.Sprint(f.member), "$peer", fmt.Sprint(f.peer)).Replace(f.name))
	}
	asked, target := "all", fmt.Sprint(p.target)
	if p.asked != allMembers {
		asked = fmt.Sprint(p.asked)
	}
	if p.zone {
		target = "the zone of " + target
	}
	return fmt.Sprintf("%s; ask %s after %v; %s of %s", strings.Join(parts, "; "), asked, p.faultAge, p.method, target)
}

// namedSeeds are regression cases. All but seed 5 lead to wrong approvals on 0.2.0.
var namedSeeds = map[uint64]string{
	5:  "3 members; syncs of 1.2 s on 2; ask 2 after 5s; SIGKILL of 0",
	9:  "3 members, idle; hung syncs on 0; frozen volume on 2; ask all after 5s; SIGTERM of 0",
	20: "3 members, idle; frozen data volume on 2, WAL elsewhere; ask all after 15s; SIGKILL of 0",
	24: "3 members, idle; 2 cannot dial 1; ask all after 15s; SIGTERM of the zone of 0",
}

func TestNamedSeedsKeepTheirPlans(t *testing.T) {
	for seed, want := range namedSeeds {
		if got := drawPlan(seed).String(); got != want {
			t.Errorf("seed %d is now %q; find a new seed for %q", seed, got, want)
		}
	}
}
