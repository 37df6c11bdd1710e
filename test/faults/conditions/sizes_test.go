package conditions

import (
	"fmt"
	"math"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

const (
	burstPuts = 100
	// putsPerTxn is etcd's default limit for the operations in a transaction.
	putsPerTxn = 128
)

// sizes scale the workload so that etcd can complete it in the given conditions.
type sizes struct {
	keys, valueBytes int // of the store
	writers          int // that fill the store
	burstValueBytes  int
	transactions     int // that overwrite keys
	requestTimeout   time.Duration
}

// throughput estimates the bytes per second of one TCP connection between two members.
func (c conditions) throughput() float64 {
	rate := math.Inf(1)
	if c.BitsPerSecond > 0 {
		rate = float64(c.BitsPerSecond) / 8
	}
	if c.RoundTrip > 0 {
		rate = min(rate, 256*kib/c.RoundTrip.Seconds())
	}
	if c.Loss > 0 { // the Mathis formula, with an allowance for retransmission timeouts
		rate = min(rate, hosts.EthernetMTU/((c.RoundTrip+20*time.Millisecond).Seconds()*math.Sqrt(c.Loss)))
	}
	return rate
}

func (c conditions) sizes() sizes {
	rate := c.throughput()
	inSeconds := func(seconds float64, limit int) int { return int(min(rate*seconds, float64(limit))) }

	store, burst := inSeconds(20, 16*mib), inSeconds(3, burstPuts*c.BurstValue)
	switch {
	case c.Volume > 0: // with the WAL, this fills a little more than half of the volume
		store, burst = 100*mib, min(burst, mib)
	case c.Tmpfs:
		store, burst = min(store, int(c.Memory/64)), min(burst, int(c.Memory/64))
	case c.Memory > 0:
		burst = min(burst, int(c.Memory/32))
	}
	value := min(store/200, 64_000)
	return sizes{
		keys: store / value, valueBytes: value,
		writers:         max(4, inSeconds(0.2+2*c.RoundTrip.Seconds(), 16*value)/value),
		burstValueBytes: burst / burstPuts,
		transactions:    max(1, inSeconds(5, c.HistoryTxns*4*kib)/(4*kib)),
		requestTimeout:  10*time.Second + 2*c.Election + 5*c.RoundTrip,
	}
}

func (s sizes) storeBytes() int { return s.keys * s.valueBytes }

func (s sizes) String() string {
	return fmt.Sprintf("a store of %d values of %d bytes, a burst of %d values of %d bytes, %d overwritten values",
		s.keys, s.valueBytes, burstPuts, s.burstValueBytes, s.transactions*putsPerTxn)
}
