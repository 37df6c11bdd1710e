package testkit

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
)

const (
	// SeedEnv is the environment variable that makes a randomized test run one given seed.
	SeedEnv = "QUORUMKV_SEED"
	// BaseEnv is the environment variable from which seeds are derived. Any text will do. It is empty in CI, and new in each nightly run.
	BaseEnv = "QUORUMKV_SEED_BASE"
)

func requestedSeed() string { return cmp.Or(os.Getenv(SeedEnv), os.Getenv("QUORUMKV_TEST_SEED")) }

// Replaying reports whether [SeedEnv] selects one seed. A test then omits its checks of what all seeds cover together.
func Replaying() bool { return requestedSeed() != "" }

// Seed returns a seed that depends only on [BaseEnv] and the test's name, and logs the command that repeats it.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := requestedOr(t, derivedSeed(t))
	logRepeat(t, seed)
	return seed
}

// Rand returns a generator for the test's [Seed].
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

// Seeds yields n seeds that depend only on [BaseEnv] and the test's name. It stops at the first seed that fails the test, and logs the
// command that repeats that seed.
func Seeds(t testing.TB, n int) iter.Seq[uint64] { return consecutive(t, derivedSeed(t), n) }

// FixedSeeds is like [Seeds], but always yields 1 to n. It is for tests that assert how many cases their seeds reach.
func FixedSeeds(t testing.TB, n int) iter.Seq[uint64] { return consecutive(t, 1, n) }

// RunSeeds runs f as a subtest for each of n [Seeds].
func RunSeeds(t *testing.T, n int, f func(t *testing.T, rng *rand.Rand)) {
	for seed := range Seeds(t, n) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { f(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func consecutive(t testing.TB, first uint64, n int) iter.Seq[uint64] {
	if Replaying() {
		n = 1
	}
	return func(yield func(uint64) bool) {
		seed, returned := requestedOr(t, first), false
		defer func() {
			if t.Failed() || !returned { // a panic has not marked the test as failed yet
				logRepeat(t, seed)
			}
		}()
		for end := seed + uint64(n); seed != end && yield(seed) && !t.Failed(); {
			seed++
		}
		returned = true
	}
}

func derivedSeed(t testing.TB) uint64 {
	sum := sha256.Sum256([]byte(os.Getenv(BaseEnv) + "\x00" + t.Name()))
	return uint64(binary.BigEndian.Uint32(sum[:]))
}

func requestedOr(t testing.TB, seed uint64) uint64 {
	if !Replaying() {
		return seed
	}
	seed, err := strconv.ParseUint(requestedSeed(), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", SeedEnv, err)
	}
	return seed
}

// packageDir is read before any test can change the working directory.
var packageDir, _ = os.Getwd()

func logRepeat(t testing.TB, seed uint64) {
	t.Helper()
	test, _, _ := strings.Cut(t.Name(), "/")
	t.Logf("repeat with: %s=%d go test -C %q -count=1 %s-run '^%s$'", SeedEnv, seed, packageDir, Size("-short ", ""), test)
}
