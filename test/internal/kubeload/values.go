package kubeload

import (
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"sync"
)

// Values are slices of a pool, so that generating one costs a copy. The pool is so large that values in one batch rarely overlap.
const poolBytes = 32 << 20

// textPool alternates between random text and repetitions of the last kilobyte. The compression ratio of a slice therefore depends little
// on its position and length. TestCompressionRatio checks the numbers below.
var textPool = sync.OnceValue(func() []byte {
	const (
		symbols = 160 // of the random text; with fewer, zstd would compress much better than s2
		window  = 1000
	)
	rng := rand.New(rand.NewPCG(1, 1))
	pool := make([]byte, 0, poolBytes+window)
	for len(pool) < poolBytes {
		for range 27 + rng.IntN(40) {
			pool = append(pool, byte(rng.IntN(symbols)))
		}
		if len(pool) > window {
			n := 30 + rng.IntN(80)
			from := len(pool) - n - rng.IntN(window-n)
			pool = append(pool, pool[from:from+n]...)
		}
	}
	return pool
})

var randomPool = sync.OnceValue(func() []byte {
	pool := make([]byte, poolBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(pool) // never fails
	return pool
})

// changedFields is how many fields of 16 bytes differ between two versions of a compressible value.
const changedFields = 4

// appendValue appends one version of an object's value. The versions of an incompressible value have nothing in common.
func appendValue(b []byte, n name, version int, incompressible bool) []byte {
	size, stamp := n.size(), mix(n.hash()+uint64(version))
	if incompressible {
		return append(b, randomPool()[stamp%uint64(poolBytes-size):][:size]...)
	}
	b = append(b, textPool()[mix(^n.hash())%uint64(poolBytes-size):][:size]...)
	value := b[len(b)-size:]
	for i := range changedFields {
		var field [8]byte
		stamp = mix(stamp)
		binary.BigEndian.PutUint64(field[:], stamp)
		hex.Encode(value[i*size/changedFields:], field[:])
	}
	return b
}
