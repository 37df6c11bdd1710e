package verdicts

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const (
	failover, splitBrain, observe = "failover", "split-brain", "observe"

	right, none, partial, endsEarly, wrongMember = "right", "none", "partial", "ends-early", "wrong-member"

	recovery, deadMember, restore, olderCopies = "recovery", "dead-member", "restore", "older-copies"
)

// faults keep a leader from its peers. Only the partition leaves it reachable for clients.
var faults = []string{testbed.Partition.Name, testbed.Kill.Name, testbed.Pause.Name, testbed.PowerOff.Name, testbed.Vanish.Name}

type plan struct {
	Members   int    `yaml:"members"`
	Drill     string `yaml:"drill"`
	Fault     string `yaml:"fault"`
	Staging   string `yaml:"staging"`
	Aftermath string `yaml:"aftermath"`

	Lasts          time.Duration `yaml:"lasts,omitempty"` // after the election, if the fault ends early
	ExactRevisions bool          `yaml:"exact-revisions,omitempty"`

	Etcd      bool          `yaml:"etcd,omitempty"`
	Proxy     bool          `yaml:"haproxy,omitempty"`
	Secure    bool          `yaml:"tls-and-passwords,omitempty"`
	Compacted bool          `yaml:"foreign-writes-and-compactions,omitempty"`
	RoundTrip time.Duration `yaml:"round-trip,omitempty"`
	Election  time.Duration `yaml:"election-timeout"`
}

func draw(seed uint64) plan {
	rng := rand.New(rand.NewPCG(seed, 0))
	oneIn := func(n int) bool { return rng.IntN(n) == 0 }
	p := plan{
		Members: 3, Drill: testbed.Pick(rng, failover, failover, splitBrain, splitBrain, observe), Fault: testbed.Pick(rng, faults...),
		Staging:   testbed.Pick(rng, right, right, right, right, none, partial, endsEarly, wrongMember),
		Aftermath: recovery, Etcd: oneIn(3), Proxy: oneIn(4), Secure: oneIn(3), Compacted: oneIn(2),
		RoundTrip: testbed.Pick[time.Duration](rng, 0, 0, 20, 100, 200) * time.Millisecond,
		Election:  2 * time.Second, // the manual's value for the longest round trip
	}
	if oneIn(4) || p.Drill == observe && oneIn(2) { // a bad aftermath hides a false pass of the staging
		p.Aftermath = testbed.Pick(rng, deadMember, restore, olderCopies)
	}
	if p.Drill == splitBrain && !oneIn(3) {
		p.Fault = testbed.Partition.Name
	}
	if p.Drill == splitBrain && !p.Proxy && oneIn(3) {
		p.Members = 5
	}
	if p.Staging == endsEarly {
		p.Lasts = testbed.Pick[time.Duration](rng, 0, 2, 7) * time.Second
	}
	if p.Etcd && p.Staging == right && oneIn(3) {
		p.Election = 5 * time.Second
	}
	p.ExactRevisions = p.Aftermath == restore && oneIn(3)
	return p
}

func (p plan) Validate() error {
	if p.Election < max(time.Second, 10*p.RoundTrip) {
		return errors.New("the election timeout must be at least 1 s and ten round trips")
	}
	if p.Proxy && p.Members != 3 {
		return errors.New("the configuration of HAProxy has three members")
	}
	return errors.Join(oneOf(p.Members, 3, 5), oneOf(p.Drill, failover, splitBrain, observe), oneOf(p.Fault, faults...),
		oneOf(p.Staging, right, none, partial, endsEarly, wrongMember), oneOf(p.Aftermath, recovery, deadMember, restore, olderCopies))
}

func oneOf[T comparable](value T, allowed ...T) error {
	if !slices.Contains(allowed, value) {
		return fmt.Errorf("%v is not one of %v", value, allowed)
	}
	return nil
}

func (p plan) losesWrites() bool { return p.Aftermath == restore || p.Aftermath == olderCopies }
