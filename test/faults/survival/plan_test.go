package survival

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const (
	members          = 3
	actorsPerVersion = 18
)

var (
	versions = []string{"3.4", "3.5", "3.6", "3.7"}
	prefixes = []string{"busy", "rare", "idle"}
)

// A plan has the faults, the requests around them, and the actors. The links between clients and members always work.
type plan struct {
	testbed.Plan `yaml:",inline"`
	Duration     time.Duration `yaml:"duration"` // until the cluster is healed
	Passwords    bool          `yaml:"passwords"`
	Notify       time.Duration `yaml:"notify"` // the interval of progress notifications
	Delay        time.Duration `yaml:"delay"`  // from the first step to the first request of During

	Before []string `yaml:"before,flow,omitempty"`
	During []string `yaml:"during,flow,omitempty"`
	After  []string `yaml:"after,flow,omitempty"`
	Actors []actor  `yaml:"actors"`
}

// The requests that a plan can name. See trial.request.
var (
	commonRequests   = []string{"busy", "busy", "busy", "rare", "other", "other", "delete", "election", "compact", "compact-older", "progress"}
	passwordRequests = []string{"same-password", "add-role"}
)

func (p plan) requests() []string {
	if p.Passwords {
		return slices.Concat(commonRequests, passwordRequests)
	}
	return commonRequests
}

func (p plan) Validate() error {
	if p.Members != members || len(p.Steps) == 0 {
		return fmt.Errorf("a plan needs %d members and a step", members)
	}
	if p.LastStart() >= p.Duration {
		return errors.New("the last step must begin within the duration")
	}
	for _, name := range slices.Concat(p.Before, p.During, p.After) {
		if !slices.Contains(p.requests(), name) {
			return fmt.Errorf("unknown request %q: want one of %v", name, p.requests())
		}
	}
	return p.Plan.Validate()
}

// faulty returns the members that any step affects.
func (p plan) faulty() []int {
	var set testbed.Set
	for _, step := range p.Steps {
		set |= step.On
	}
	return set.Among(members)
}

func (p plan) keepsQuorum() bool { return len(p.faulty()) == 1 }

func (p plan) kills(member int) bool {
	return slices.ContainsFunc(p.Steps, func(s testbed.Step) bool { return s.Fault == testbed.Kill && s.On.Has(member) })
}

func drawPlan(seed uint64) plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := plan{
		Plan:      testbed.Plan{Members: members},
		Duration:  testbed.Pick[time.Duration](r, 2200, 3000, 6000, 6000, 12000, 22000) * time.Millisecond,
		Passwords: r.IntN(2) == 0,
		Notify:    testbed.Pick(r, time.Second, time.Hour, time.Hour),
		Delay:     testbed.Pick[time.Duration](r, 0, 0, 1000, 1900) * time.Millisecond,
	}
	faulty := r.Perm(members)[:testbed.Pick(r, 1, 1, 1, 2, 2, 3)]
	if len(faulty) > 1 && r.IntN(4) == 0 {
		p.Duration = time.Minute
	}
	p.drawSteps(r, faulty)

	draw := func(n int) (drawn []string) {
		for range n {
			drawn = append(drawn, testbed.Pick(r, p.requests()...))
		}
		return drawn
	}
	p.Before, p.After = draw(r.IntN(12)), draw(5)
	if p.keepsQuorum() {
		p.During = slices.Concat([]string{"other"}, draw(8))
	}
	for _, version := range versions {
		for i := range actorsPerVersion {
			p.Actors = append(p.Actors, drawActor(r, actor{Name: fmt.Sprint("a", len(p.Actors)), version: version, member: i % members}))
		}
	}
	return p
}

// drawSteps draws one fault for the whole duration. In some of the longer plans, the same members have several, which follow or overlap.
func (p *plan) drawSteps(r *rand.Rand, faulty []int) {
	count := 1
	if p.Duration >= 12*time.Second {
		count = testbed.Pick(r, 1, 1, 2, testbed.MaxSteps)
	}
	interval := p.Duration / time.Duration(count)
	for len(p.Steps) < count {
		step := drawStep(r, faulty)
		step.At = time.Duration(len(p.Steps)) * interval
		if isLast := len(p.Steps) == count-1; !isLast {
			step.For = testbed.Pick(r, interval, interval*3/2)
		}
		p.TryAdd(step)
	}
}

func drawStep(r *rand.Rand, faulty []int) testbed.Step {
	// Partitions and kills are the most common reasons for a watch to move.
	faults := append(testbed.Drawn(testbed.Disables), testbed.Partition, testbed.Partition, testbed.Kill)
	step := testbed.Pick(r, faults...).Draw(r, testbed.Only(faulty...))
	oneFollower := len(faulty) == 1 && faulty[0] != 0
	if step.Fault == testbed.Partition && oneFollower && r.IntN(2) == 0 {
		step.Fault, step.To = testbed.CutLink, testbed.Only(0) // unlike an isolated member, this one also moves plain watches
	}
	return step
}

func TestPlans(t *testing.T) { suite.CheckPlans(t) }
