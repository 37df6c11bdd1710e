package differential

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	defaultRequests = 52_000
	shortRequests   = 3000
	fullRun         = 50_000 // so many requests meet every wanted kind
	historyRequests = 2000
	shrinkBudget    = 2 * time.Minute
	reportedSteps   = 25 // of a history that could not be shrunk
)

var (
	requestCount = flag.Uint64("requests", 0, "the number of random requests, in place of each test's default")
	actCount     = flag.Int("acts", defaultActs, "the number of random acts in TestStreams")
	soakTime     = flag.Duration("soak", 0, "the least time for which the random tests continue")
)

// TestDifferential runs random histories against etcd and QuorumKV and compares every answer.
func TestDifferential(t *testing.T) {
	etcd := start(t, cluster.Config{Nodes: 1, Program: cluster.Etcd(t), Flags: etcdFlags})
	ours := start(t, cluster.Config{Nodes: 3})
	r := newRunner(newPair(etcd, ours))
	r.pair.leases, r.pair.etcd = true, ours.Program.IsEtcd()
	r.campaign(t, campaign{requests: defaultRequests, full: fullRun, extra: 2 * fullRun, wanted: wanted,
		restarts: func(n uint64) bool { return n%10 == 3 || n == 7 }}) // two of a run, of a soak one in ten
}

// campaign is how many histories a test plays, and what they have to meet.
type campaign struct {
	requests uint64 // without the flag -requests
	full     uint64 // so many requests meet every wanted kind
	extra    uint64 // at most, for what chance left out of a full run
	wanted   []string
	restarts func(n uint64) bool // histories with a restart in them
}

// campaign plays random histories until one is answered differently, or there were enough.
func (r *runner) campaign(t *testing.T, c campaign) {
	r.skewed = true
	requests := cmp.Or(*requestCount, c.requests)
	if testing.Short() {
		requests = min(requests, shortRequests)
	}
	seed := testkit.Seed(t)
	soak := *soakTime
	repeat := func(seed, requests uint64) string {
		return fmt.Sprintf("%s=%d go test -count=1 -run '^%s$' ./e2e/differential -requests=%d", testkit.SeedEnv, seed, t.Name(), requests)
	}
	begin := time.Now()
	unfinished := func() bool {
		return r.requests >= c.full && r.requests < requests+c.extra && len(r.coverage.missing(c.wanted)) > 0
	}
	for n := uint64(0); r.requests < requests || time.Since(begin) < soak || unfinished(); n++ {
		if n%50 == 49 {
			r.pair.renew()
		}
		length := uint64(historyRequests)
		if soak == 0 && r.requests < requests {
			length = min(length, requests-r.requests)
		}
		h, found := r.history(seed+n, int(length), c.restarts(n))
		if soak > 0 && n%50 == 0 {
			t.Logf("%v: %d requests", time.Since(begin).Round(time.Second), r.requests)
		}
		if found != nil {
			t.Errorf("history %d is answered differently\n%s", n, found)
			if !c.restarts(n) { // the first history of a run has no restart
				t.Errorf("as it was, without shrinking: %s", repeat(seed+n, length))
			}
			report(t, shrink(r.pair, h, shrinkBudget), fmt.Sprintf("failed-%d.txt", seed+n))
			return
		}
	}
	elapsed := time.Since(begin)
	t.Logf("%d requests in %v (%.0f/s), %d of them refused", r.requests, elapsed.Round(time.Second/10),
		float64(r.requests)/elapsed.Seconds(), r.refused)
	t.Logf("repeat with: cd test && %s", repeat(seed, requests))
	t.Logf("decisions, and how often an exception was made:\n%s", r.pair.exceptions)
	t.Logf("kinds of requests and answers:\n%s", r.coverage)
	if missing := r.coverage.missing(c.wanted); r.requests >= c.full && len(missing) > 0 {
		t.Errorf("never met: %q", missing)
	}
}

// etcdFlags make the oracle fast. It need not survive a loss of power.
var etcdFlags = []string{"--unsafe-no-fsync"}

// runner makes histories.
type runner struct {
	pair     *pair
	coverage coverage
	requests uint64
	refused  int
	skewed   bool // each history has the profile of its seed
}

func newRunner(p *pair) *runner { return &runner{pair: p, coverage: coverage{}} }

// history runs so many requests, and then HashKV at several revisions. With a difference it returns what led to it.
func (r *runner) history(seed uint64, length int, restarts bool) (history, *difference) {
	s := r.pair.begin()
	h := history{base: s.base}
	rng := rand.New(rand.NewPCG(seed, 0))
	g := &generator{state: s, rng: rng, leases: r.pair.leases, users: r.pair.users}
	if r.skewed {
		g.skew = profileOf(seed)
	}
	g.skipped = func(request any) bool { return r.pair.exceptions.skipped(s, request) }
	run := func(st step) *difference {
		done, found := r.pair.run(s, st, func(c call, a answer) {
			r.requests++
			if a.failure != "" {
				r.refused++
			}
			r.coverage.count(s, c, a)
		})
		r.coverage.when(len(st.calls) > 1, "calls at once")
		h.steps = append(h.steps, done)
		return found
	}
	for sent := 0; sent < length; {
		st := step{}
		if restarts && sent >= length/2 {
			st.restart, restarts = stopAll+restart(rng.IntN(2)), false
		}
		for _, request := range g.step() {
			st.calls = append(st.calls, call{rng.IntN(r.pair.got.nodes()), g.client(request), request})
		}
		if found := run(st); found != nil {
			return h, found
		}
		sent += len(st.calls)
	}
	for _, revision := range []int64{0, s.revision, s.revision - 1, max(s.compacted, s.base) + 1, (max(s.compacted, s.base) + s.revision) / 2} {
		request := &pb.HashKVRequest{Revision: revision}
		if r.pair.exceptions.skipped(s, request) {
			continue
		}
		if found := run(step{calls: []call{{client: g.client(request), request: request}}}); found != nil {
			return h, found
		}
	}
	return h, nil
}

// report prints a shrunk history and leaves it where TestReplay and, copied, the golden tests find it.
func report(t *testing.T, s *shrinker, name string) {
	t.Helper()
	if s.found == nil {
		t.Errorf("the difference did not come back when the history was repeated %d times: it depends on timing", s.attempts)
		end := history{base: s.best.base, steps: s.best.steps[max(0, len(s.best.steps)-reportedSteps):]}
		t.Errorf("the last %d steps were:\n%s", len(end.steps), end.script())
		return
	}
	file := fmt.Sprintf("run\n%s----\n", s.best.script())
	t.Errorf("shrunk to %d steps in %d attempts:\n%s\n%s", len(s.best.steps), s.attempts, file, s.found)
	if err := os.MkdirAll("testdata", 0o755); err != nil {
		t.Error(err)
	}
	path := filepath.Join("testdata", name)
	if err := os.WriteFile(path, []byte(file), 0o644); err != nil {
		t.Error(err)
	}
	t.Errorf("this is in %s; replay: go test -count=1 -run TestReplay/%s ./e2e/differential", path, name)
}
