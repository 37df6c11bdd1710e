package canstop

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// A situation is a lasting state of a cluster, about which every health command is asked.
type situation struct {
	testbed.Plan `yaml:",inline"`
	Learner      bool   `yaml:"learner,omitempty"` // a further member, which no step names
	Security     string `yaml:"security,omitempty"`

	Split   string      `yaml:"split,omitempty"`   // which makes member 0 a cluster of its own, or all members with twins
	Repair  bool        `yaml:"repair,omitempty"`  // member 1 has lost its state file, and fetches a snapshot over a narrow link
	Blocked testbed.Set `yaml:"blocked,omitempty"` // members whose client port drops all packets
	Proxied bool        `yaml:"proxied,omitempty"` // the advertised URLs are unreachable, and the endpoints are others
	Churn   string      `yaml:"churn,omitempty"`   // routine changes that go on during the questions
	One     int         `yaml:"one"`               // the member that is asked alone
}

const (
	certificates = "certificates" // mTLS, and authentication by certificate
	password     = "password"     // plain text, and authentication by password

	wiped, copied, forced, twins = "wiped", "copy", "forced", "twins"
	elections, restarts          = "elections", "restarts"
)

func (s situation) Validate() error {
	switch {
	case s.Members != 3 && s.Members != 5:
		return errors.New("members must be 3 or 5")
	case !slices.Contains([]string{"", certificates, password}, s.Security):
		return errors.New("security must be certificates or password")
	case !slices.Contains([]string{"", wiped, copied, forced, twins}, s.Split):
		return errors.New("split must be wiped, copy, forced or twins")
	case !slices.Contains([]string{"", elections, restarts}, s.Churn):
		return errors.New("churn must be elections or restarts")
	case s.Split == twins && (s.Learner || s.Security != "" || len(s.Steps) > 0):
		return errors.New("twins have no learner, security or steps")
	case s.One < 0 || s.One >= s.Members || !s.Blocked.Fits(s.Members):
		return errors.New("one and blocked must name members")
	}
	return s.Plan.Validate()
}

func drawSituation(seed uint64) situation {
	rng := rand.New(rand.NewPCG(seed, 1))
	s := situation{Plan: testbed.Plan{Members: testbed.Pick(rng, 3, 3, 5)}, Learner: rng.IntN(4) == 0, Proxied: rng.IntN(6) == 0}
	s.Security, s.One = testbed.Pick(rng, "", "", certificates, password), rng.IntN(s.Members)
	faults := testbed.Pick(rng, 1, 1, 2, s.Members/2+1)
	switch rng.IntN(10) {
	case 0:
		s.Churn = testbed.Pick(rng, "", elections, restarts)
		return s
	case 1, 2:
		s.Split, faults = testbed.Pick(rng, wiped, copied, forced, twins), rng.IntN(2)
	case 3:
		s.Repair, s.One, faults = true, testbed.Pick(rng, 1, s.One), 0
	case 4:
		s.Blocked, faults = testbed.Only(rng.Perm(s.Members)[:1+rng.IntN(s.Members-1)]...), rng.IntN(2)
	}
	if s.Split == twins {
		s.Learner, s.Security, faults = false, "", 0
	}
	for len(s.Steps) < faults {
		member := rng.IntN(s.Members)
		step := testbed.Step{On: testbed.Only(member), Fault: testbed.Pick(rng,
			testbed.Kill, testbed.Pause, testbed.Partition, testbed.Partition, testbed.OneWayCut, testbed.FrozenVolume, testbed.LowDisk)}
		switch {
		case s.Split != "":
			step = testbed.Step{On: testbed.Only(1 + rng.IntN(s.Members-1)), Fault: testbed.Kill}
		case step.Fault == testbed.OneWayCut:
			step.To = testbed.Only((member + 1 + rng.IntN(s.Members-1)) % s.Members)
		case step.Fault.Affects == testbed.Disk && len(s.Steps) == 0 && rng.IntN(3) == 0:
			step.On = testbed.All
		}
		s.TryAdd(step)
	}
	if len(s.Steps) > 0 && s.Steps[0].On != testbed.All && rng.IntN(2) == 0 { // the member with a fault knows least
		s.One = s.Steps[0].On.Among(s.Members)[0]
	}
	return s
}

// hits reports whether a step gives a member one of the faults.
func (s situation) hits(member int, faults ...*testbed.Fault) bool {
	return slices.ContainsFunc(s.Steps, func(step testbed.Step) bool { return step.On.Has(member) && slices.Contains(faults, step.Fault) })
}

// responds reports whether a member's process runs, and clients reach it.
func (s situation) responds(member int) bool {
	return !s.Blocked.Has(member) && !s.hits(member, testbed.Kill, testbed.Pause)
}

func TestSituationPlans(t *testing.T) { situations.CheckPlans(t) }
