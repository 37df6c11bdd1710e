package conditions

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// A role is a member's position before the first fault: the leader, and then the followers in the order of their IDs.
type role int

const (
	everyMember role = iota - 1
	firstLeader
)

func (r role) includes(other role) bool { return r == everyMember || r == other }

func (r role) String() string {
	switch r {
	case everyMember:
		return "every member"
	case firstLeader:
		return "the leader"
	}
	return fmt.Sprint("follower ", int(r))
}

type fault struct {
	*faultKind
	strength int
	target   role
	duration time.Duration // 0: until the end of the measurement
}

func (f fault) String() string {
	text := f.name
	if f.unit != "" {
		text += fmt.Sprintf(" (%d %s)", f.strength, f.unit)
	}
	text += fmt.Sprint(" on ", f.target)
	if f.duration > 0 {
		text += fmt.Sprint(" for ", f.duration)
	}
	return text
}

func (f fault) conflictsWith(other fault) bool {
	return (f.target.includes(other.target) || other.target.includes(f.target)) && f.controls&other.controls != 0
}

// A plan is what a fault seed determines. It is the same for both systems.
type plan struct {
	members    int
	valueBytes int
	faults     []fault
}

// drawPlan gives each seed one kind of fault in turn, so that consecutive seeds cover all kinds. Most seeds get a second fault at random.
func drawPlan(seed uint64) plan {
	rng := rand.New(rand.NewPCG(seed, 1))
	p := plan{members: pick(rng, 3, 5), valueBytes: pick(rng, 100, 2000, 2000)}
	p.faults = []fault{drawFault(rng, faultKinds[seed%uint64(len(faultKinds))])}
	for count := pick(rng, 1, 2, 2, 2); len(p.faults) < count; {
		second := drawFault(rng, pick(rng, faultKinds...))
		if rng.IntN(3) == 0 { // many faults do harm only when a new leader is needed
			second = drawFault(rng, pick(rng, kill, gracefulStop, vanish))
			second.target = firstLeader
		}
		if !second.conflictsWith(p.faults[0]) {
			p.faults = append(p.faults, second)
		}
	}
	return p
}

func drawFault(rng *rand.Rand, kind *faultKind) fault {
	f := fault{faultKind: kind, target: pick(rng, firstLeader, pick[role](rng, 1, 2), everyMember)}
	if len(kind.strengths) > 0 {
		f.strength = pick(rng, kind.strengths...)
	}
	if kind.outage {
		f.duration = pick(rng, 800*time.Millisecond, 1500*time.Millisecond, 6*time.Second)
		if f.target != everyMember && rng.IntN(3) > 0 {
			f.duration = 0
		}
	}
	return f
}

func (p plan) has(kinds ...*faultKind) bool {
	return slices.ContainsFunc(p.faults, func(f fault) bool { return slices.Contains(kinds, f.faultKind) })
}

// next returns the other end of a fault that affects one link of a member.
func (p plan) next(r role) role { return (r + 1) % role(p.members) }

// singlesOut reports whether a fault affects a member more than others. The result of an election can then decide whether it serves.
func (p plan) singlesOut(r role) bool {
	return slices.ContainsFunc(p.faults, func(f fault) bool {
		return f.target == r || f.oneLink && (f.target == everyMember || p.next(f.target) == r)
	})
}

func (p plan) String() string {
	var faults []string
	for _, f := range p.faults {
		faults = append(faults, f.String())
	}
	return fmt.Sprintf("%d members, values of %d bytes: %s", p.members, p.valueBytes, strings.Join(faults, ", then "))
}

// namedFaultSeeds have found faults, which doc.go describes. They are part of every default run.
var namedFaultSeeds = map[uint64]string{
	5:     "5 members, values of 2000 bytes: CPU starvation (50 ms pauses) on every member, then inbound MTU black hole on the leader",
	3830:  "3 members, values of 2000 bytes: slow syncs (1200 ms) on every member",
	11896: "5 members, values of 2000 bytes: low disk (24 MiB free) on follower 1, then SIGTERM on the leader for 6s",

	4288349674: "5 members, values of 2000 bytes: no new peer connections on follower 1, then CPU starvation (1200 ms pauses) on every member",
}

func TestNamedFaultSeeds(t *testing.T) {
	for seed, want := range namedFaultSeeds {
		if got := drawPlan(seed).String(); got != want {
			t.Errorf("seed %d now means %q; find a new seed for %q", seed, got, want)
		}
	}
}

func TestPlansCoverAllFaults(t *testing.T) {
	seen := map[fault]bool{}
	for seed := range uint64(2000) {
		for _, f := range drawPlan(seed).faults {
			f.duration = 0
			seen[f] = true
		}
	}
	for _, kind := range faultKinds {
		strengths := kind.strengths
		if len(strengths) == 0 {
			strengths = []int{0}
		}
		for _, strength := range strengths {
			for _, target := range []role{everyMember, firstLeader, 1} {
				if f := (fault{faultKind: kind, strength: strength, target: target}); !seen[f] {
					t.Errorf("no seed has %v", f)
				}
			}
		}
	}
}
