package skew

import (
	"bytes"
	"hash/crc32"
	"math/rand/v2"
	"slices"
)

// A Feature is a kind of data or request that only some seeds have.
type Feature string

// A Profile applies the features of data itself. A generator asks [Profile.Omits] for the features of requests.
const (
	longKeys      Feature = "long keys"
	skewedValues  Feature = "skewed values"
	compressible  Feature = "compressible values"
	extremeLeases Feature = "extreme lease IDs"

	RangeDeletes Feature = "range deletes"
	Compactions  Feature = "compactions"
	NestedTxns   Feature = "nested transactions"
)

// A Profile skews the data of a generator that draws from a few short keys, values and lease IDs. Equal inputs give equal results, so
// requests still meet on the same keys, and compares still hold. A nil Profile changes nothing.
type Profile struct {
	Seed                     uint64
	LongestKey, LargestValue int
}

// rand returns a generator that depends only on the seed and the arguments.
func (p *Profile) rand(f Feature, input []byte) *rand.Rand {
	return rand.New(rand.NewPCG(p.Seed, uint64(crc32.ChecksumIEEE([]byte(f)))<<32|uint64(crc32.ChecksumIEEE(input))))
}

func (p *Profile) has(f Feature) bool { return p != nil && p.rand(f, nil).IntN(2) == 0 }

// Omits reports whether a history must do without a kind of request. That is so for one seed in five.
func (p *Profile) Omits(f Feature) bool { return p != nil && p.rand(f, nil).IntN(5) == 0 }

// Key makes some keys long. The short key stays their prefix.
func (p *Profile) Key(short []byte) []byte {
	if len(short) == 0 || !p.has(longKeys) {
		return short
	}
	rng := p.rand(longKeys, short)
	if rng.IntN(4) > 0 {
		return short
	}
	return slices.Concat(short, bytes.Repeat([]byte{'!'}, NameLength(rng, p.LongestKey)-len(short)))
}

// Value replaces some values with one of any size. The result must not be modified.
func (p *Profile) Value(short []byte) []byte {
	if !p.has(skewedValues) {
		return short
	}
	rng := p.rand(skewedValues, short)
	if rng.IntN(10) > 0 {
		return short
	}
	return Bytes(ValueSize(rng, p.LargestValue), rng.IntN(1000), p.has(compressible) && rng.IntN(2) == 0)
}

// Lease may replace the IDs 2 to 4 with extreme ones.
func (p *Profile) Lease(id int64) int64 {
	if replaceable := id >= 2 && id < int64(len(LeaseIDs)); replaceable && p.has(extremeLeases) {
		return LeaseIDs[id]
	}
	return id
}
