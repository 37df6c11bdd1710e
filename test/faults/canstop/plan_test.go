package canstop

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// A plan is one test case. Of five members, 0 and 1 share a zone, as do 2 and 3. Any other member has a zone of its own.
type plan struct {
	testbed.Plan `yaml:",inline"`
	Idle         bool          `yaml:"idle,omitempty"` // no client writes before the stop, so no request reveals a fault
	AskAfter     time.Duration `yaml:"ask-after"`      // from the start of the last step
	Ask          testbed.Set   `yaml:"ask"`            // the endpoints of quorumctl
	Stop         int           `yaml:"stop"`
	WholeZone    bool          `yaml:"whole-zone,omitempty"`
	StopWith     string        `yaml:"stop-with"` // one of stopMethods
}

var stopMethods = []string{testbed.Terminate.Name, testbed.Kill.Name, testbed.PowerOff.Name}

func (p plan) Validate() error {
	switch {
	case p.Members != 3 && p.Members != 5:
		return errors.New("members must be 3 or 5")
	case p.Ask == 0 || !p.Ask.Fits(p.Members):
		return errors.New("ask must name members")
	case p.Stop < 0 || p.Stop >= p.Members:
		return errors.New("stop must name a member")
	case !slices.Contains(stopMethods, p.StopWith):
		return fmt.Errorf("stop-with must be one of %v", stopMethods)
	}
	return p.Plan.Validate()
}

// consequences has what each latent fault can turn into at any time. An approval must not rely on the member until then.
var consequences = map[*testbed.Fault]*testbed.Fault{
	testbed.DeletedDirectory:    testbed.Kill,
	testbed.UnwritableDirectory: testbed.Kill,
	testbed.StatefulFirewall:    testbed.BlockedPeerPort,
}

// settleTime lets a restarted member catch up before the next step.
const settleTime = 8 * time.Second

func drawPlan(seed uint64) plan {
	rng := rand.New(rand.NewPCG(seed, 0))
	p := plan{Plan: testbed.Plan{Members: testbed.Pick(rng, 3, 3, 5)}, Idle: rng.IntN(2) == 0, StopWith: testbed.Pick(rng, stopMethods...)}
	p.AskAfter = testbed.Pick(rng, 5*time.Second, 15*time.Second)
	p.Ask = testbed.Pick(rng, testbed.All, testbed.Only(rng.IntN(p.Members)))
	p.Stop = testbed.Pick(rng, 0, rng.IntN(p.Members)) // the leader's stop needs the most from the others
	p.WholeZone = rng.IntN(6) < p.Members-1

	var at time.Duration
	lasting := testbed.Pick(rng, 0, 1, 1, 1, 1, 2, 2, p.Members/2+1)
	if lasting > 0 && rng.IntN(4) == 0 { // an outage that is over, and that may have changed the leader
		earlier := testbed.Pick(rng, testbed.Drawn(testbed.Outage)...).Draw(rng, testbed.Only(testbed.Pick(rng, 0, rng.IntN(p.Members))))
		earlier.For, at = 3*time.Second, settleTime
		p.TryAdd(earlier)
	}
	for count := len(p.Steps) + lasting; len(p.Steps) < count; {
		step := drawSteadyStep(rng, p.Members)
		if rng.IntN(4) == 0 {
			step = testbed.Pick(rng, testbed.Drawn(testbed.Latent)...).Draw(rng, step.On)
		}
		step.At = at
		p.TryAdd(step)
	}
	for _, step := range p.Steps {
		if consequences[step.Fault] == testbed.Kill && step.On == p.Ask { // the only endpoint may exit before the question
			p.Ask = testbed.All
		}
	}
	return p
}

// drawSteadyStep draws a fault whose effect does not change, because the answer could otherwise be outdated by the time of the stop.
func drawSteadyStep(rng *rand.Rand, members int) testbed.Step {
	part := testbed.Pick(rng, testbed.OneLink, testbed.OneLink, testbed.AllLinks, testbed.Disk, testbed.Disk)
	member := rng.IntN(members)
	step := testbed.Pick(rng, testbed.Drawn(testbed.Steady, part)...).Draw(rng, testbed.Only(member))
	if part == testbed.OneLink {
		step.To = testbed.Only((member + 1 + rng.IntN(members-1)) % members)
	}
	return step
}

func TestPlans(t *testing.T) { suite.CheckPlans(t) }

func TestLatentFaultsAreDrawn(t *testing.T) {
	drawn := map[*testbed.Fault]bool{}
	for seed := range uint64(suite.Seeds) {
		for _, step := range drawPlan(seed).Steps {
			drawn[step.Fault] = true
		}
	}
	for _, f := range testbed.Drawn(testbed.Latent) {
		if !drawn[f] || consequences[f] == nil {
			t.Errorf("%s is not drawn, or has no consequence", f)
		}
	}
}
