package availability

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// siteOf has the zone of each member.
var siteOf = []string{"east", "east", "west", "west", "cloud"}

const (
	tieBreaker       = 4
	siteRoundTrip    = 2 * time.Millisecond
	distantRoundTrip = 40 * time.Millisecond
	// returnLimit is the time after a kill by which the leader must be at the preferred site again.
	returnLimit = 15 * time.Second
)

// placementResult describes one fresh cluster after its leader was killed.
type placementResult struct {
	elected, led int           // the member that won the election, and the member that led after returnLimit
	returned     time.Duration // until a member in the east led; 0 if none did
	put          time.Duration // the median latency through the remaining member in the east, after returnLimit
}

// TestPlacement kills the leader of five members in two nearby sites and a distant tie-breaker, each time on a new cluster.
func TestPlacement(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	hosts.Require(t)
	programs := selectPrograms(t)
	results := make([][]placementResult, len(programs))
	var running sync.WaitGroup
	slots := make(chan struct{}, rowsAtATime(len(siteOf))*len(programs))
	for p := range programs {
		results[p] = make([]placementResult, *kills)
	}
	for k := range *kills {
		for p, program := range programs {
			slots <- struct{}{}
			running.Go(func() {
				t.Run(fmt.Sprint(program.Name, "-", k), func(t *testing.T) { results[p][k] = killPreferredLeader(t, program) })
				<-slots
			})
		}
	}
	running.Wait()
	fmt.Println("| System | Elections won by the tie-breaker | It still leads after 15 s | Slowest return to the preferred site | Median put | Median put, worst cluster |")
	for p, program := range programs {
		fmt.Println(placementRow(program, results[p]))
	}
}

func placementRow(program cluster.Program, results []placementResult) string {
	var elected, led int
	var puts, returns []time.Duration
	for _, r := range results {
		if r.elected == tieBreaker {
			elected++
		}
		if r.led == tieBreaker {
			led++
		}
		puts, returns = append(puts, r.put), append(returns, r.returned)
	}
	slices.Sort(puts)
	slowest := seconds(slices.Max(returns), 1) + " s"
	if slices.Contains(returns, 0) {
		slowest = "never"
	}
	return fmt.Sprintf("| %s | %d of %d | %d | %s | %.1f ms | %.1f ms |", program.Name, elected, len(results), led, slowest,
		1000*puts[len(puts)/2].Seconds(), 1000*puts[len(puts)-1].Seconds())
}

func startSites(t *testing.T, program cluster.Program) *system {
	return startSystem(t, program, &row{members: len(siteOf), prepare: func(s *system, program cluster.Program) {
		for a, m := range s.Members {
			if !program.IsEtcd() {
				m.Set("--zone="+siteOf[a], "--leader-priority=east=2,cloud=0")
			}
		}
		s.Shape(hosts.Link{Delay: siteRoundTrip / 2}, func(from, to int) bool { return siteOf[from] != siteOf[to] })
		s.Shape(hosts.Link{Delay: distantRoundTrip / 2}, func(from, to int) bool { return from == tieBreaker || to == tieBreaker })
	}})
}

// awaitLeaderInTheEast moves etcd's leader there, and waits until QuorumKV has moved its own.
func (s *system) awaitLeaderInTheEast(program cluster.Program) (leader int) {
	testkit.Eventually(s.t, "a member in the east leads", func() bool {
		if leader = s.Cluster.Leader(); siteOf[leader] != "east" && program.IsEtcd() {
			_, _ = s.Cluster.Client(leader).MoveLeader(s.t.Context(), s.Members[0].ID) // a failure is retried
		}
		return siteOf[leader] == "east"
	})
	return leader
}

func killPreferredLeader(t *testing.T, program cluster.Program) (r placementResult) {
	s := startSites(t, program)
	victim := s.awaitLeaderInTheEast(program)
	_, term := s.Cluster.LeaderAfter(0)
	survivor := 1 - victim
	client := s.Cluster.Client(survivor)
	put := func() time.Duration {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
		defer cancel()
		begin := time.Now()
		_, err := client.Put(ctx, "key", "value")
		testkit.Must(t, err)
		return time.Since(begin)
	}
	put()

	killed := time.Now()
	s.inject(testbed.Kill, victim)
	r.elected, _ = s.Cluster.LeaderAfter(term)
	for time.Since(killed) < returnLimit && testbed.Sleep(t.Context(), 100*time.Millisecond) == nil {
		status, err := pb.NewMaintenanceClient(client.ActiveConnection()).Status(t.Context(), &pb.StatusRequest{})
		if err == nil && status.Leader == s.Members[survivor].ID && r.returned == 0 {
			r.returned = time.Since(killed)
		}
	}
	if r.led = s.Cluster.Leader(); (r.led != survivor || r.returned == 0) && !program.IsEtcd() {
		t.Errorf("%v after the kill, %s leads in zone %s", returnLimit, s.Members[r.led].Name, siteOf[r.led])
	}
	puts := make([]time.Duration, 50)
	for i := range puts {
		puts[i] = put()
	}
	slices.Sort(puts)
	r.put = puts[len(puts)/2]
	return r
}

// TestLinkBetweenSites drops all packets between the two main sites. A member at each must accept writes again.
func TestLinkBetweenSites(t *testing.T) {
	testkit.SkipIfShort(t, "needs root")
	hosts.Require(t)
	program := cluster.QuorumKV(t)
	s := startSites(t, program)
	s.awaitLeaderInTheEast(program)
	s.Begin(testbed.Step{Fault: testbed.CutLink, On: testbed.Only(0, 1), To: testbed.Only(2, 3)})
	cut := time.Now()
	for _, i := range []int{2, 3, 0, 1} {
		testkit.Eventually(t, s.Members[i].Name+" accepts a write", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := s.Cluster.Client(i).Put(ctx, "key", "value")
			return err == nil
		})
	}
	fmt.Printf("Both sites accepted writes %s s after the link between them failed.\n", seconds(time.Since(cut), 1))
}
