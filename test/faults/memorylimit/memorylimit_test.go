package memorylimit

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	memoryLimit = 512 << 20
	// hangTimeout ends a fill or a load that hangs. It is no statement about speed.
	hangTimeout = 5 * time.Minute
)

// testCase is one heavy load.
type testCase struct {
	name  string
	data  dataSet
	flags []string
	limit int64 // of each member; default: memoryLimit
	load  func(*session)
	want  expectation
	// keepsData says that the load leaves the keys of the data set unchanged, so that the next case can use the same files.
	keepsData bool
	// catchUp says that a follower is down during the load, and catches up afterwards.
	catchUp bool
}

func TestMemoryLimit(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	cgroups, err := cluster.OwnCgroups(t)
	if err != nil {
		t.Fatalf("cannot create memory cgroups: %v", err)
	}
	cache := &dataCache{dir: t.TempDir()}
	for _, tc := range slices.Concat(cases, drawnCases(t)) {
		t.Run(tc.name, func(t *testing.T) { tc.run(t, cgroups, cache) })
	}
	for _, loop := range crashLoops {
		t.Run(loop.name, func(t *testing.T) { loop.run(t, cgroups) })
	}
}

func (tc testCase) run(t *testing.T, cgroups *cluster.Cgroups, cache *dataCache) {
	c := cluster.New(t, cluster.Config{
		Nodes: tc.data.members, Program: cluster.QuorumKV(t), Movable: true,
		Flags: append([]string{"--disk-ballast-bytes=-1"}, tc.flags...),
	})
	memory := limitMemory(t, cgroups, c, cmp.Or(tc.limit, memoryLimit))
	var outcome outcomes
	defer func() { t.Logf("%v; %v", &outcome, memory) }()

	memory.begin("setup")
	cached := cache.take(t, tc.data, c)
	c.StartAll()
	if !cached {
		tc.data.fill(newSession(t, c, &outcomes{}))
	}

	memory.begin("load")
	s := newSession(t, c, &outcome)
	if tc.catchUp {
		follower := c.Nodes[c.Followers()[0]]
		follower.Kill()
		tc.load(s)
		memory.begin("catch-up")
		follower.Start()
	} else {
		tc.load(s)
	}
	awaitApplied(t, c)
	if err := outcome.check(tc.want); err != nil {
		t.Error(err)
	}

	// After SIGKILL a member applies the end of its Raft log again, with the heavy entries.
	memory.begin("restart")
	c.KillAll()
	c.StartAll()
	awaitApplied(t, c)

	if tc.keepsData && !t.Failed() {
		c.StopAll()
		cache.put(t, tc.data, c)
	}
}

// awaitApplied waits until every member has applied all committed entries, and fails the test if a member has died.
func awaitApplied(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	deadline := time.Now().Add(hangTimeout)
	for i, n := range c.Nodes {
		for {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := c.Client(i).Get(ctx, "any")
			if err != nil {
				<-ctx.Done() // one attempt a second
			}
			cancel()
			if !n.Running() {
				t.Fatalf("%s died", n.Name)
			}
			if err == nil {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("%s serves no linearizable read: %v", n.Name, err)
			}
		}
	}
}
