package availability

import (
	"cmp"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/cluster"
	"github.com/quorumkv/quorumkv/test/hosts"
)

const enableEnv = "QUORUMKV_AVAILABILITY"

func TestMain(m *testing.M) {
	if os.Getenv(enableEnv) != "" {
		hosts.Isolate()
	}
	os.Exit(m.Run())
}

func TestAvailability(t *testing.T) {
	if os.Getenv(enableEnv) == "" {
		t.Skip("takes minutes: run make availability")
	}
	hosts.Require(t)
	programs, rows := selectPrograms(t), selectRows(t)
	if *publishing {
		checkPublishable(t, programs)
	}
	var running sync.WaitGroup
	slots := make(chan struct{}, max(1, *parallelRows))
	for i, r := range rows {
		slots <- struct{}{}
		running.Go(func() {
			begin := time.Now()
			r.run(t, programs)
			fmt.Printf("row %d of %d took %.0f s: %s", i+1, len(rows), time.Since(begin).Seconds(), r.markdown())
			<-slots
		})
	}
	running.Wait()
	fmt.Printf("\n%s\n", table(programs, rows))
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

// run measures all programs at the same time, so that other load on the machine affects all of them.
func (r *row) run(t *testing.T, programs []cluster.Program) {
	r.results = make([]*result, len(programs))
	var running sync.WaitGroup
	for i, program := range programs {
		running.Go(func() {
			t.Run(fmt.Sprintf("%s-%d-%s", r.name, r.members, program.Name), func(t *testing.T) { r.results[i] = r.measure(t, program) })
		})
	}
	running.Wait()
}

func (r *row) measure(t *testing.T, program cluster.Program) *result {
	s := startSystem(t, program, r)
	s.load = startLoad(s, cmp.Or(r.deadline, requestDeadline))
	firstTerm := s.assignRoles()
	s.leaders = observeLeaders(s, firstTerm)

	length := cmp.Or(*duration, r.length())
	s.begin = time.Now()
	s.end = s.begin.Add(length)
	defer s.saveTrace()
	findings := func() string { return "" }
	if !program.IsEtcd() && !r.noDoctor {
		findings = s.askDoctorAfter(length / 2)
	}
	r.inject(s)
	time.Sleep(time.Until(s.end))
	res := &result{failovers: s.failovers, catchUp: s.catchUp, leaderReplaced: s.leaders.replaced()}
	s.end = time.Now()

	s.heal()
	s.awaitServing()
	res.recovery = time.Since(s.end)
	h := s.load.finish()
	res.experience = h.experience(s.begin, s.end)
	res.leaderChanges, res.terms = s.leaders.count()
	res.findings = findings()

	if violations := h.violations(s.storedKeys()); len(violations) > 0 {
		t.Errorf("%d results are wrong, among them: %q", len(violations), violations[:min(10, len(violations))])
	}
	if !program.IsEtcd() {
		enforced := r.enforced(*mixed, length)
		for _, text := range enforced.unmet(res, r.members) {
			t.Error(text)
		}
		for _, text := range (r.expect &^ enforced).unmet(res, r.members) {
			fmt.Printf("%s: not enforced with these options: %s\n", t.Name(), text)
		}
	}
	return res
}
