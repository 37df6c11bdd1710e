package conditions

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const betweenSteps = 5 * time.Second

// A plan is the same for both systems. Its followers are numbered in the order of their IDs.
type plan struct {
	testbed.Plan `yaml:",inline"`
	ValueBytes   int `yaml:"value-bytes"`

	// Only stored plans have these settings.

	// BulkMiB is written as fast as possible, between the first step and the last.
	BulkMiB int `yaml:"bulk-mib,omitempty"`
	// MeasureAfter postpones the comparison beyond the start of the last step, if etcd too needs time to recover.
	MeasureAfter time.Duration `yaml:"measure-after,omitempty"`
}

func (p plan) Validate() error {
	if p.ValueBytes < 0 || p.MeasureAfter < 0 {
		return errors.New("value-bytes and measure-after must not be negative")
	}
	return p.Plan.Validate()
}

var drawnFaults = testbed.Drawn(0)

// drawPlan gives each seed one fault in turn, so that consecutive seeds cover all faults. Most seeds get further steps at random.
func drawPlan(seed uint64) plan {
	rng := rand.New(rand.NewPCG(seed, 1))
	p := plan{Plan: testbed.Plan{Members: testbed.Pick(rng, 3, 5)}, ValueBytes: testbed.Pick(rng, 100, 2000, 2000)}
	count := testbed.Pick(rng, 1, 2, 2, 2, 3, testbed.MaxSteps)
	for len(p.Steps) < count {
		var step testbed.Step
		switch {
		case len(p.Steps) == 0:
			step = drawStep(rng, drawnFaults[seed%uint64(len(drawnFaults))])
		case rng.IntN(3) == 0: // many faults do harm only when a new leader is needed
			step = drawStep(rng, testbed.Pick(rng, testbed.Kill, testbed.Terminate, testbed.Vanish))
			step.On = testbed.Only(0)
		default:
			step = drawStep(rng, testbed.Pick(rng, drawnFaults...))
		}
		step.At = time.Duration(len(p.Steps)) * betweenSteps
		// The last two steps can both last. Earlier ones end, because few clusters could serve with more faults.
		if remaining := count - len(p.Steps); remaining > 2 && step.Lasts() {
			step.For = testbed.Pick(rng, betweenSteps, betweenSteps+time.Second, 2*betweenSteps+time.Second)
		}
		p.TryAdd(step)
	}
	return p
}

func drawStep(rng *rand.Rand, fault *testbed.Fault) testbed.Step {
	targets := []testbed.Set{testbed.Only(0), testbed.Only(testbed.Pick(rng, 1, 2))}
	if !fault.Is(testbed.OneMember) {
		targets = append(targets, testbed.All)
	}
	step := fault.Draw(rng, testbed.Pick(rng, targets...))
	if mustEnd := step.On == testbed.All; fault.Is(testbed.Outage) && (mustEnd || rng.IntN(3) == 0) {
		step.For = testbed.Pick(rng, 800*time.Millisecond, 1500*time.Millisecond, 6*time.Second)
	}
	return step
}

// singlesOut reports whether a fault affects a member more than others. The result of an election can then decide whether it serves.
func (p plan) singlesOut(member int) bool {
	return slices.ContainsFunc(p.Steps, func(s testbed.Step) bool {
		if s.Fault.Affects != testbed.OneLink {
			return s.On != testbed.All && s.On.Has(member)
		}
		isPeer := slices.ContainsFunc(s.On.Among(p.Members), func(on int) bool { return s.Peers(on, p.Members).Has(member) })
		return s.On.Has(member) || isPeer
	})
}

func TestPlansCoverAllFaults(t *testing.T) {
	seen, lengths := map[testbed.Step]bool{}, map[int]bool{}
	for seed := range uint64(3000) {
		steps := drawPlan(seed).Steps
		lengths[len(steps)] = true
		for _, step := range steps {
			step.At, step.For = 0, 0
			seen[step] = true
		}
	}
	if len(lengths) != testbed.MaxSteps {
		t.Errorf("the plans have only these numbers of steps: %v", lengths)
	}
	for _, fault := range drawnFaults {
		strengths, targets := fault.Strengths, []testbed.Set{testbed.Only(0), testbed.Only(1)}
		if len(strengths) == 0 {
			strengths = []int{0}
		}
		if !fault.Is(testbed.OneMember) {
			targets = append(targets, testbed.All)
		}
		for _, strength := range strengths {
			for _, target := range targets {
				if step := (testbed.Step{Fault: fault, Strength: strength, On: target}); !seen[step] {
					t.Errorf("no seed has %v", step)
				}
			}
		}
	}
}
