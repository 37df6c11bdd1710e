package availability

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

func TestMain(m *testing.M) {
	hosts.Isolate()
	os.Exit(m.Run())
}

func TestAvailability(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	hosts.Require(t)
	programs, rows := selectPrograms(t), selectRows(t)
	if *publishing {
		checkPublishable(t, programs)
	}
	var running sync.WaitGroup
	var slots chan struct{}
	for i, r := range rows {
		if limit := rowsAtATime(r.members); limit != cap(slots) {
			running.Wait()
			slots = make(chan struct{}, limit)
		}
		if r.runsAlone() {
			running.Wait()
		}
		slots <- struct{}{}
		running.Go(func() {
			begin := time.Now()
			r.run(t, programs)
			fmt.Printf("row %d of %d took %.0f s: %s", i+1, len(rows), time.Since(begin).Seconds(), r.markdown())
			<-slots
		})
		if r.runsAlone() {
			running.Wait()
		}
	}
	running.Wait()
	fmt.Printf("\n%s\n", table(programs, rows))
	fmt.Print(setupsTable(programs, rows))
	if *publishing {
		publishResults(t, programs, rows)
	}
}

// row is one scenario with one cluster size.
type row struct {
	scenario
	members int
	prepare func(*system, cluster.Program) // runs before the members start; may be nil
	results []*result                      // for each program; nil if its run was aborted
}

// runsAlone reports whether the row needs so much CPU that it and another row would delay each other's requests.
func (r *row) runsAlone() bool { return r.setups != "" || r.heavy && r.members > 3 }

// run measures all programs at the same time, so that other load on the machine affects all of them. With setups they take turns,
// because the clients of one program would starve the other.
func (r *row) run(t *testing.T, programs []cluster.Program) {
	r.results = make([]*result, len(programs))
	var running sync.WaitGroup
	for i, program := range programs {
		running.Go(func() {
			t.Run(fmt.Sprintf("%s-%d-%s", r.name, r.members, program.Name), func(t *testing.T) { r.results[i] = r.measure(t, program) })
		})
		if r.setups != "" {
			running.Wait()
		}
	}
	running.Wait()
	if etcd := slices.IndexFunc(programs, cluster.Program.IsEtcd); etcd >= 0 && !slices.Contains(r.results, nil) {
		r.compareTraffic(t, r.results[etcd].sentBytes)
	}
}

func (r *row) compareTraffic(t *testing.T, sentToEtcd int64) {
	for _, res := range r.results {
		if r.enforced(cmp.Or(*duration, r.length()))&fewRetries != 0 && res.sentBytes > maxTrafficFactor*sentToEtcd {
			t.Errorf("%s-%d: the client sent %d bytes, want at most %d times etcd's %d", r.name, r.members, res.sentBytes, maxTrafficFactor, sentToEtcd)
			r.explainFailure(t)
		}
	}
}

func (r *row) explainFailure(t *testing.T) {
	if t.Failed() {
		t.Logf("the plan: %s\nrepeat with: make availability SCENARIOS=%s MEMBERS=%d%s", r.describe(), r.name, r.members, otherOptions())
	}
}

func (r *row) measure(t *testing.T, program cluster.Program) *result {
	t.Cleanup(func() { r.explainFailure(t) })
	s := startSystem(t, program, r)
	s.load = startLoad(s, cmp.Or(r.deadline, requestDeadline))
	firstTerm := s.AssignRoles()
	s.leaders = observeLeaders(s, firstTerm)
	var clients []*setupClient
	if r.setups != "" {
		clients = s.startSetups(s.Members[r.victim])
		time.Sleep(rand.N(time.Second)) // any phase of the health checks, and of the leader's check of its quorum
	}

	length := cmp.Or(*duration, r.length())
	s.begin = time.Now()
	s.end = s.begin.Add(length)
	defer s.saveTrace("requests.txt", s.load)
	findings := func() string { return "" }
	if !program.IsEtcd() && !r.noDoctor && r.setups == "" {
		findings = s.askDoctorAfter(length / 2)
	}
	s.load.traffic.sent.Store(0)
	for _, step := range testbed.MustParse(r.steps) {
		s.Begin(step)
	}
	if r.script != nil {
		r.script(s)
	}
	time.Sleep(time.Until(s.end))
	res := &result{failovers: s.failovers, catchUp: s.catchUp, leaderReplaced: s.leaders.replaced()}
	s.end, res.sentBytes = time.Now(), s.load.traffic.sent.Load()
	for _, c := range clients {
		defer s.saveTrace(c.String()+".txt", c.load)
		res.setups = append(res.setups, c.inspect(s, r.scenario))
	}

	s.heal()
	s.awaitServing()
	res.recovery = time.Since(s.end)
	res.experience = s.finish(s.load)
	for i, c := range clients {
		res.setups[i].experience = s.finish(c.load)
	}
	if r.setups != "" {
		res.setups = append(res.setups, setupResult{setup: setup{route: allEndpoints}, experience: res.experience})
	}
	res.leaderChanges, res.terms = s.leaders.count()
	res.findings = findings()

	if !program.IsEtcd() {
		r.checkExpectations(t, res, length)
	}
	return res
}

// finish ends a load, and checks that its results are correct.
func (s *system) finish(l *load) experience {
	h := l.finish()
	if violations := h.violations(s.storedKeys(l.prefix)); len(violations) > 0 {
		s.t.Errorf("%d results are wrong, among them: %q", len(violations), violations[:min(10, len(violations))])
	}
	return h.experience(s.begin, s.end)
}

func (r *row) checkExpectations(t *testing.T, res *result, length time.Duration) {
	enforced := r.enforced(length)
	failures, notes := enforced.unmet(res, r.members), (r.expect&^enforced).unmet(res, r.members)
	for _, u := range res.setups {
		if length >= r.length() {
			failures = append(failures, u.unmet(r.setups)...)
		} else {
			notes = append(notes, u.unmet(r.setups)...)
		}
	}
	for _, text := range failures {
		t.Error(text)
	}
	for _, text := range notes {
		fmt.Printf("%s: not enforced with these options: %s\n", t.Name(), text)
	}
}
