// Package skew draws test data that is far from uniform: values from empty to very large side by side, long keys, and extreme lease IDs.
// A seed switches each feature on or off (swarm testing), because some features hide the faults of others.
package skew

import (
	"bytes"
	"math"
	"math/rand/v2"
	"sync"
)

// MaxValue leaves room for the envelope in a request of the default maximum size.
const MaxValue = 1536<<10 - 1024

// LeaseIDs lie at the edges of their encodings.
var LeaseIDs = [...]int64{1, -1, math.MaxInt64, math.MinInt64, 1 << 32}

// Pick returns one of the values.
func Pick[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

// Between gives each order of magnitude the same probability.
func Between(rng *rand.Rand, least, most int) int {
	return int(float64(least) * math.Pow(float64(most)/float64(least), rng.Float64()))
}

// ValueSize returns a size from 0 to most, and often one of these two.
func ValueSize(rng *rand.Rand, most int) int {
	large := min(16<<10, most)
	return Pick(rng, 0, Between(rng, 1, min(100, most)), Between(rng, 1, large), Between(rng, large, most), Between(rng, large, most), most)
}

// NameLength returns the length of a long key or name, from 100 to most.
func NameLength(rng *rand.Rand, most int) int {
	return Pick(rng, most, Between(rng, 100, most), Between(rng, 100, most))
}

var (
	noise = sync.OnceValue(func() []byte {
		data := make([]byte, 2*MaxValue)
		_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
		return data
	})
	pattern = sync.OnceValue(func() []byte { return bytes.Repeat(noise()[:50], 2*MaxValue/50) })
)

// Bytes returns a variant of a value of up to MaxValue bytes. The result is shared, and must not be modified.
func Bytes(size, variant int, compressible bool) []byte {
	data := noise()
	if compressible {
		data = pattern()
	}
	return data[variant*7919%(len(data)-size):][:size:size]
}
