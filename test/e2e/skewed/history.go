package skewed

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/skew"
)

// A Scale limits the size of a burst.
type Scale struct {
	Requests int
	Bytes    int // that the requests carry, or make a member store again
	Resident int // bytes of keys and permissions, which a member keeps in memory by design
}

// Small is the scale of all bursts of a history except one.
var Small = Scale{Requests: 150, Bytes: 4 << 20, Resident: 2 << 20}

// A History is a sequence of bursts.
type History struct {
	features []feature
	bursts   []burst
}

// A burst is a number of similar requests.
type burst struct {
	shape   string
	setup   []proto.Message // are sent first, in order
	count   int
	request func(i int) proto.Message // is safe from any goroutine
	clients int
}

type feature string

const (
	longNames    feature = "long names"
	compressible feature = "compressible values"
	deletes      feature = "deletes"
	rangeDeletes feature = "range deletes"
	reads        feature = "reads"
	options      feature = "prev_kv and ignore_lease"
	keptValues   feature = "ignore_value"
	branches     feature = "branches"
	leases       feature = "leases"
)

// source draws the parts of a history.
type source struct {
	*rand.Rand
	features []feature
	leases   []int64 // that the history has granted so far
	names    int
}

// Draw returns the history of a seed, in which one burst has the given scale.
func Draw(seed uint64, largest Scale) History {
	s := &source{Rand: rand.New(rand.NewPCG(seed, 0))}
	for _, f := range []feature{longNames, compressible, deletes, rangeDeletes, reads, options, keptValues, branches, leases} {
		if s.oneIn(2) {
			s.features = append(s.features, f)
		}
	}
	h := History{features: s.features}
	if s.has(leases) {
		h.bursts = append(h.bursts, s.extremeLeases())
	}
	add := func(b burst) {
		b.clients = pick(s, 1, 4, 32, 200)
		h.bursts = append(h.bursts, b)
	}
	for range s.IntN(4) {
		add(pick(s, s.repeatedWrite, s.variedWrites, s.variedWrites, s.grants, s.expiringLeases)(Small))
	}
	add(pick(s, s.repeatedWrite, s.repeatedWrite, s.repeatedWrite, s.repeatedWrite, s.grants, s.expiringLeases)(largest))
	return h
}

func (h History) String() string {
	lines := []string{fmt.Sprintf("features: %q", h.features)}
	for _, b := range h.bursts {
		lines = append(lines, fmt.Sprintf("%d requests from %d clients: %s", b.count, b.clients, b.shape))
	}
	return strings.Join(lines, "\n")
}

// count returns how many requests fit, if each has the given costs.
func (s Scale) count(bytes, resident int) int {
	return max(1, min(s.Requests, s.Bytes/max(bytes, 1), s.Resident/max(resident, 1)))
}

func (s *source) has(f feature) bool { return slices.Contains(s.features, f) }
func (s *source) oneIn(n int) bool   { return s.IntN(n) == 0 }

// sometimes is true once in n times if a feature is on.
func (s *source) sometimes(f feature, n int) bool { return s.has(f) && s.oneIn(n) }

func pick[T any](s *source, values ...T) T { return skew.Pick(s.Rand, values...) }

// name returns a new name for a user or a role, or a new prefix for keys.
func (s *source) name(longest int) string {
	s.names++
	name := fmt.Sprint(s.names, "/")
	if s.sometimes(longNames, 2) {
		name += strings.Repeat("n", skew.NameLength(s.Rand, longest)-len(name))
	}
	return name
}
