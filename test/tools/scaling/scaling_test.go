package scaling

import (
	"context"
	"log"
	"os"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	_ "github.com/quorumkv/quorumkv/server" // registers all services, and invalidates cached results when the server changes
)

const (
	module = "github.com/quorumkv/quorumkv"
	// scale is the ratio of the two sizes.
	scale = 10
	// attempts is how often a case may exceed its bounds before it fails. Amortized work, such as doubling a slice, falls into one
	// attempt. Growth that is caused by the request shows in every attempt.
	attempts = 3
)

// instrumented are the packages whose work is counted: the product, and the libraries in which it could loop over its data.
// bbolt is left out: its work depends on how full the pages happen to be, and each step of a cursor is counted in the caller.
var instrumented = []string{module + "/...", "slices", "maps", "github.com/tidwall/btree/v2", "go.etcd.io/raft/..."}

var memberBinary string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "scaling-")
	if err != nil {
		log.Fatal(err)
	}
	memberBinary, err = buildMember(dir)
	if err == nil {
		m.Run()
	}
	os.RemoveAll(dir)
	if err != nil {
		log.Fatal(err)
	}
}

// dimension is something that is scaled, with the cases that are measured against it. The cases share two members, so each must be
// repeatable, and must leave in place what setup has created.
type dimension struct {
	name  string
	n     int           // the smaller size
	setup func(*member) // may be nil
	cases []testCase
}

type testCase struct {
	name   string
	growth growth
	// prepare does what is not measured, and returns what is. Streams that it opens are closed after the measurement.
	prepare func(*member) (request func())
}

func TestScaling(t *testing.T) {
	testkit.DependOnTree(t, "../../..")
	var (
		mu       sync.Mutex
		measured = map[string]bool{} // gRPC methods
		left     int                 // cases that have not passed
	)
	for _, d := range dimensions {
		left += len(d.cases)
	}
	t.Cleanup(func() {
		if left == 0 {
			checkMethods(t, measured)
		}
	})
	for _, d := range dimensions {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			small, large := startMember(t, d.n, d.setup), startMember(t, scale*d.n, d.setup)
			for _, c := range d.cases {
				t.Run(c.name, func(t *testing.T) {
					if found := compare(t, c, small, large); len(found) > 0 {
						t.Fatalf("the cost grows faster than the request needs:\n%s", strings.Join(found, "\n"))
					}
					mu.Lock()
					defer mu.Unlock()
					left--
					for _, method := range large.methods {
						measured[method] = true
					}
				})
			}
		})
	}
}

// compare measures a case on both members, and returns the violations of its last attempt.
func compare(t *testing.T, c testCase, small, large *member) (violations []string) {
	for range attempts {
		a, b := small.measure(t, c), large.measure(t, c)
		t.Logf("size %d: %v; size %d: %v", small.n, a, large.n, b)
		if violations = c.growth.violations(small.n, a, b); len(violations) == 0 {
			break
		}
		t.Log(violations[0])
	}
	return violations
}

func (m *member) measure(t *testing.T, c testCase) cost {
	ctx, cancel := context.WithCancel(m.session)
	defer cancel()
	m.t, m.ctx = t, ctx
	request := c.prepare(m)
	m.settle()
	m.command("start")
	m.methods = nil
	request()
	m.settle()
	return m.command("stop")
}

// checkMethods requires that every gRPC method was either measured or is exempt.
func checkMethods(t *testing.T, measured map[string]bool) {
	for name, method := range methods {
		isExempt := exempt[name] != "" || exempt[string(method.Parent().FullName())] != ""
		switch {
		case !measured[name] && !isExempt:
			t.Errorf("no case measures %s: add a case to cases_test.go, or a reason to exempt", name)
		case measured[name] && isExempt:
			t.Errorf("%s is measured: remove it from exempt", name)
		}
	}
}

// The counters must notice a request that is linear, both in work and in memory.
func TestGrowthIsDetected(t *testing.T) {
	fill := func(m *member) { m.putKeys("k/", m.n, 0) }
	c := testCase{growth: constant, prepare: send(&pb.RangeRequest{Key: []byte("k/"), RangeEnd: end("k/"), SortTarget: pb.RangeRequest_VALUE})}
	found := strings.Join(compare(t, c, startMember(t, 500, fill), startMember(t, scale*500, fill)), "\n")
	for _, want := range []string{"blocks of storage/mvcc.", "allocated bytes"} {
		if !strings.Contains(found, want) {
			t.Errorf("no violation mentions %q:\n%s", want, found)
		}
	}
}
