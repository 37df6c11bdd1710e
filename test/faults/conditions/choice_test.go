package conditions

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const (
	kib = 1 << 10
	mib = 1 << 20
)

// conditions are the same for both systems. A zero value means that there is no such limit.
type conditions struct {
	Members   int           `yaml:"members"`
	Heartbeat time.Duration `yaml:"heartbeat"`
	Election  time.Duration `yaml:"election"`
	Secure    bool          `yaml:"secure,omitempty"` // mTLS on both ports, and authentication with a password

	// Between members only.
	RoundTrip     time.Duration `yaml:"round-trip,omitempty"`
	BitsPerSecond int64         `yaml:"bits-per-second,omitempty"`
	Loss          float64       `yaml:"loss,omitempty"`

	Memory int64 `yaml:"memory-bytes,omitempty"`
	Volume int64 `yaml:"volume-bytes,omitempty"`
	Tmpfs  bool  `yaml:"tmpfs,omitempty"`

	// The workload is smaller if a limit requires that.
	BurstValue  int `yaml:"burst-value-bytes"`
	HistoryTxns int `yaml:"history-transactions"`
}

func (c conditions) Validate() error {
	if c.Heartbeat <= 0 || c.Election <= 0 {
		return errors.New("heartbeat and election must be positive")
	}
	return testbed.Plan{Members: c.Members}.Validate()
}

// A hardship is one way in which conditions are poor. It leaves them unchanged if it conflicts with an earlier one.
type hardship func(*conditions, *rand.Rand)

var hardships = []hardship{delay, narrowLink, smallVolume, packetLoss, memoryLimit, tmpfs, otherTimeouts, longDelay}

// choose gives each seed one hardship in turn, so that consecutive seeds cover all of them, and adds others at random.
func choose(seed uint64) conditions {
	rng := rand.New(rand.NewPCG(seed, 0))
	c := conditions{
		Heartbeat: 100 * time.Millisecond, Election: time.Second,
		Secure: rng.IntN(3) == 0, BurstValue: testbed.Pick(rng, 10_000, 100_000, 1_000_000),
	}
	hardships[seed%uint64(len(hardships))](&c, rng)
	for _, h := range hardships {
		if rng.IntN(6) == 0 {
			h(&c, rng)
		}
	}
	if c.Volume > 0 && c.Memory > 0 { // etcd keeps the recent writes in memory, and needs this much to fill the volume
		c.Memory = 512 * mib
	}
	if c.Members = testbed.Pick(rng, 1, 3, 3, 3, 5); c.Members == 1 && c.poorLinks() {
		c.Members = 3
	}
	c.HistoryTxns = testbed.Pick(rng, 20, 20, 20, 600) // a long history takes much CPU time
	return c
}

func (c conditions) poorLinks() bool { return c.RoundTrip > 0 || c.BitsPerSecond > 0 || c.Loss > 0 }

func delay(c *conditions, rng *rand.Rand) {
	if c.Volume == 0 && c.RoundTrip == 0 {
		c.RoundTrip = min(testbed.Pick[time.Duration](rng, 30, 120, 320, 400)*time.Millisecond, c.Election*2/5)
	}
}

func longDelay(c *conditions, rng *rand.Rand) {
	if c.Volume == 0 && c.RoundTrip == 0 {
		c.RoundTrip = testbed.Pick[time.Duration](rng, 420, 650, 1100) * time.Millisecond
		c.Heartbeat, c.Election = testbed.Pick[time.Duration](rng, 100, 500)*time.Millisecond, 5*time.Second
	}
}

func narrowLink(c *conditions, rng *rand.Rand) {
	if c.Volume == 0 && c.BitsPerSecond == 0 {
		c.BitsPerSecond = testbed.Pick[int64](rng, 1, 2, 3, 10) * 1e6
	}
}

func packetLoss(c *conditions, rng *rand.Rand) {
	if c.Volume == 0 && c.Loss == 0 {
		c.Loss = testbed.Pick(rng, 0.005, 0.02, 0.05)
	}
}

// smallVolume needs good links, because the store that fills half of the volume would take too long to replicate.
func smallVolume(c *conditions, rng *rand.Rand) {
	if !c.poorLinks() && !c.Tmpfs && c.Volume == 0 {
		c.Volume = testbed.Pick[int64](rng, 448, 480) * mib
	}
}

func memoryLimit(c *conditions, rng *rand.Rand) {
	if c.Memory == 0 {
		c.Memory = testbed.Pick[int64](rng, 128, 256, 512) * mib
	}
}

// tmpfs always comes with a memory limit, which has to hold the files too.
func tmpfs(c *conditions, rng *rand.Rand) {
	if c.Volume == 0 && !c.Tmpfs {
		c.Tmpfs, c.Memory = true, testbed.Pick[int64](rng, 256, 512)*mib
	}
}

func otherTimeouts(c *conditions, rng *rand.Rand) {
	t := testbed.Pick(rng, [2]time.Duration{50, 500}, [2]time.Duration{250, 2500}, [2]time.Duration{100, 5000}, [2]time.Duration{500, 5000})
	if election := t[1] * time.Millisecond; c.RoundTrip <= election*2/5 {
		c.Heartbeat, c.Election = t[0]*time.Millisecond, election
	}
}

func (c conditions) String() string {
	parts := []string{fmt.Sprintf("members %d, heartbeat %v, election timeout %v", c.Members, c.Heartbeat, c.Election)}
	add := func(present bool, format string, args ...any) {
		if present {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	add(c.RoundTrip > 0, "round trip %v", c.RoundTrip)
	add(c.BitsPerSecond > 0, "bandwidth %d Mbit/s", c.BitsPerSecond/1e6)
	add(c.Loss > 0, "loss %g %%", 100*c.Loss)
	add(c.Memory > 0, "memory %d MiB", c.Memory/mib)
	add(c.Volume > 0, "volume %d MiB", c.Volume/mib)
	add(c.Tmpfs, "tmpfs")
	add(c.Secure, "mTLS and authentication")
	return strings.Join(parts, ", ")
}

func TestChoice(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(1000) {
		c := choose(seed)
		if c != choose(seed) {
			t.Fatalf("seed %d does not determine its conditions", seed)
		}
		if c.RoundTrip > c.Election/2 || c.Members == 1 && c.poorLinks() || c.Volume > 0 && (c.Tmpfs || c.poorLinks()) {
			t.Errorf("seed %d has conflicting conditions: %v", seed, c)
		}
		if seed < 40 {
			for part := range strings.SplitSeq(c.String(), ", ") {
				seen[part], seen[strings.Fields(part)[0]] = true, true
			}
		}
	}
	for _, want := range []string{
		"members 1", "members 3", "members 5", "election timeout 5s", "round", "bandwidth", "loss", "memory", "volume", "tmpfs", "mTLS",
	} {
		if !seen[want] {
			t.Errorf("none of the first 40 seeds has %q", want)
		}
	}
}
