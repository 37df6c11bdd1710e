package conditions

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

const (
	kib = 1 << 10
	mib = 1 << 20
)

// conditions are the same for both systems. A zero value means that there is no such limit.
type conditions struct {
	members             int
	heartbeat, election time.Duration
	secure              bool // mTLS on both ports, and authentication with a password

	// Between members only.
	roundTrip     time.Duration
	bitsPerSecond int64
	loss          float64

	memory int64
	volume int64
	tmpfs  bool

	// The workload is smaller if a limit requires that.
	burstValue  int // bytes
	historyTxns int
}

// A hardship is one way in which conditions are poor. It leaves them unchanged if it conflicts with an earlier one.
type hardship func(*conditions, *rand.Rand)

var hardships = []hardship{delay, narrowLink, smallVolume, packetLoss, memoryLimit, tmpfs, otherTimeouts, longDelay}

// choose gives each seed one hardship in turn, so that consecutive seeds cover all of them, and adds others at random.
func choose(seed uint64) conditions {
	rng := rand.New(rand.NewPCG(seed, 0))
	c := conditions{
		heartbeat: 100 * time.Millisecond, election: time.Second,
		secure: rng.IntN(3) == 0, burstValue: pick(rng, 10_000, 100_000, 1_000_000),
	}
	hardships[seed%uint64(len(hardships))](&c, rng)
	for _, h := range hardships {
		if rng.IntN(6) == 0 {
			h(&c, rng)
		}
	}
	if c.volume > 0 && c.memory > 0 { // etcd keeps the recent writes in memory, and needs this much to fill the volume
		c.memory = 512 * mib
	}
	if c.members = pick(rng, 1, 3, 3, 3, 5); c.members == 1 && c.poorLinks() {
		c.members = 3
	}
	c.historyTxns = pick(rng, 20, 20, 20, 600) // a long history takes much CPU time
	return c
}

func pick[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

func (c conditions) poorLinks() bool { return c.roundTrip > 0 || c.bitsPerSecond > 0 || c.loss > 0 }

func delay(c *conditions, rng *rand.Rand) {
	if c.volume == 0 && c.roundTrip == 0 {
		c.roundTrip = min(pick[time.Duration](rng, 30, 120, 320, 400)*time.Millisecond, c.election*2/5)
	}
}

func longDelay(c *conditions, rng *rand.Rand) {
	if c.volume == 0 && c.roundTrip == 0 {
		c.roundTrip = pick[time.Duration](rng, 420, 650, 1100) * time.Millisecond
		c.heartbeat, c.election = pick[time.Duration](rng, 100, 500)*time.Millisecond, 5*time.Second
	}
}

func narrowLink(c *conditions, rng *rand.Rand) {
	if c.volume == 0 && c.bitsPerSecond == 0 {
		c.bitsPerSecond = pick[int64](rng, 1, 2, 3, 10) * 1e6
	}
}

func packetLoss(c *conditions, rng *rand.Rand) {
	if c.volume == 0 && c.loss == 0 {
		c.loss = pick(rng, 0.005, 0.02, 0.05)
	}
}

// smallVolume needs good links, because the store that fills half of the volume would take too long to replicate.
func smallVolume(c *conditions, rng *rand.Rand) {
	if !c.poorLinks() && !c.tmpfs && c.volume == 0 {
		c.volume = pick[int64](rng, 448, 480) * mib
	}
}

func memoryLimit(c *conditions, rng *rand.Rand) {
	if c.memory == 0 {
		c.memory = pick[int64](rng, 128, 256, 512) * mib
	}
}

// tmpfs always comes with a memory limit, which has to hold the files too.
func tmpfs(c *conditions, rng *rand.Rand) {
	if c.volume == 0 && !c.tmpfs {
		c.tmpfs, c.memory = true, pick[int64](rng, 256, 512)*mib
	}
}

func otherTimeouts(c *conditions, rng *rand.Rand) {
	t := pick(rng, [2]time.Duration{50, 500}, [2]time.Duration{250, 2500}, [2]time.Duration{100, 5000}, [2]time.Duration{500, 5000})
	if election := t[1] * time.Millisecond; c.roundTrip <= election*2/5 {
		c.heartbeat, c.election = t[0]*time.Millisecond, election
	}
}

func (c conditions) String() string {
	parts := []string{fmt.Sprintf("members %d, heartbeat %v, election timeout %v", c.members, c.heartbeat, c.election)}
	add := func(present bool, format string, args ...any) {
		if present {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	add(c.roundTrip > 0, "round trip %v", c.roundTrip)
	add(c.bitsPerSecond > 0, "bandwidth %d Mbit/s", c.bitsPerSecond/1e6)
	add(c.loss > 0, "loss %g %%", 100*c.loss)
	add(c.memory > 0, "memory %d MiB", c.memory/mib)
	add(c.volume > 0, "volume %d MiB", c.volume/mib)
	add(c.tmpfs, "tmpfs")
	add(c.secure, "mTLS and authentication")
	return strings.Join(parts, ", ")
}

func TestChoice(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(1000) {
		c := choose(seed)
		if c != choose(seed) {
			t.Fatalf("seed %d does not determine its conditions", seed)
		}
		if c.roundTrip > c.election/2 || c.members == 1 && c.poorLinks() || c.volume > 0 && (c.tmpfs || c.poorLinks()) {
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
