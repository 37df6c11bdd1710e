package canstop

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// detectionTime is longer than members take to call a link broken.
const detectionTime = 12 * time.Second

var situations = testbed.Suite[situation]{Name: "health-commands", Dir: "testdata/situations", Draw: drawSituation, Seeds: 100}

// TestHealthCommands compares what the commands say with what the test has injected, and with its own writes through each member.
func TestHealthCommands(t *testing.T) {
	situations.Run(t, situations.Select(t), func(t *testing.T, p situation, programs cluster.Release) []string {
		t.Parallel()
		s := startStage(t, p, programs.Server)
		time.Sleep(warmUp)
		s.inject()
		inquiries := []*inquiry{
			{stage: s, quorumctl: programs.Quorumctl, given: []int{p.One}},
			{stage: s, quorumctl: programs.Quorumctl, given: testbed.All.Among(p.Members)},
		}
		if p.Churn != "" {
			s.duringChurn(func() { forAll(inquiries, (*inquiry).checkNoFalseAlarm) })
		} else {
			time.Sleep(detectionTime)
			forAll(inquiries, (*inquiry).askEndpointHealth) // before any write has met the fault
			accepting := s.acceptingWrites()
			forAll(inquiries, func(q *inquiry) { q.check(accepting) })
		}
		return slices.Concat(inquiries[0].problems, inquiries[1].problems)
	})
}

func forAll[T any](values []T, f func(T)) {
	var running sync.WaitGroup
	for _, v := range values {
		running.Go(func() { f(v) })
	}
	running.Wait()
}

func (s *stage) duringChurn(f func()) {
	ctx, stop := context.WithCancel(s.t.Context())
	var asking sync.WaitGroup
	defer asking.Wait()
	asking.Go(func() {
		defer stop()
		f()
	})
	s.churn(ctx)
}

// An inquiry runs the commands with one set of endpoints.
type inquiry struct {
	*stage
	quorumctl string
	given     []int

	health    cluster.Result // of endpoint health
	accepting []int          // the members that accept writes

	mu       sync.Mutex
	problems []string
}

func (q *inquiry) run(command string) cluster.Result {
	var endpoints []string
	for _, i := range q.given {
		endpoints = append(endpoints, q.endpoint(i))
	}
	args := slices.Concat(q.ctlFlags, []string{"--endpoints=" + strings.Join(endpoints, ",")}, strings.Fields(command))
	return cluster.Run(q.t, q.quorumctl, args, 2*time.Minute)
}

func (q *inquiry) complain(command, problem string, r cluster.Result) {
	q.mu.Lock()
	defer q.mu.Unlock()
	output, _, _ := strings.Cut(r.Stdout, `"members"`)
	q.problems = append(q.problems, fmt.Sprintf("%s %s (members given: %v, accepting writes: %v; exit code %d)\n%.1500s%s",
		command, problem, q.given, q.accepting, r.Code, output, r.Stderr))
}

// findable returns the members whose status the commands can get.
func (q *inquiry) findable() (members []int) {
	answers := func(i int) bool {
		return q.responds(i) && (q.Security != password || slices.Contains(q.accepting, i)) // a login is a write
	}
	given := slices.DeleteFunc(slices.Clone(q.given), func(i int) bool { return !answers(i) })
	// A member that has lost its state may not know the others' client URLs.
	listsOthers := q.Split != twins && (q.Split == "" || !slices.Equal(given, []int{0})) && !q.asksOnlyRepairing()
	if q.Proxied || len(given) == 0 || !listsOthers {
		return given
	}
	return slices.DeleteFunc(testbed.All.Among(q.size()), func(i int) bool { return !answers(i) })
}

func (q *inquiry) canSeeSplit() bool {
	found := q.findable()
	return q.Split != "" && slices.Contains(found, 0) && len(found) > 1
}

// canSeeFault reports whether a member that the commands find, or a given endpoint, shows a fault.
func (q *inquiry) canSeeFault() bool {
	seesCluster := q.Split == "" || q.Split != twins && !slices.Equal(q.findable(), []int{0})
	return q.canSeeSplit() || seesCluster && (len(q.Steps) > 0 || q.Repair || q.Split != "") || slices.ContainsFunc(q.given, q.Blocked.Has)
}

func (q *inquiry) hasNoFault() bool {
	return len(q.Steps) == 0 && !q.Repair && q.Split == "" && !slices.ContainsFunc(q.given, q.Blocked.Has)
}

func (q *inquiry) askEndpointHealth() { q.health = q.run("endpoint health -w json") }

func (q *inquiry) check(accepting []int) {
	q.accepting = accepting
	q.checkEndpointHealth()
	forAll([]func(){
		func() { q.checkVerdict("status") }, func() { q.checkVerdict("top") }, func() { q.checkVerdict("doctor") }, q.checkCanStop, q.checkHint,
	}, func(check func()) { check() })
}

func (q *inquiry) checkEndpointHealth() {
	const command = "endpoint health"
	var rows []struct{ Health bool }
	if err := json.Unmarshal([]byte(q.health.Stdout), &rows); err != nil || len(rows) != len(q.given) {
		q.complain(command, "has no row for each endpoint", q.health)
		return
	}
	for row, i := range q.given {
		if rows[row].Health && !slices.Contains(q.accepting, i) {
			q.complain(command, fmt.Sprintf("passes member %d, which commits no write", i), q.health)
		}
	}
	switch bothSidesServe := len(q.given) > 1 && len(q.accepting) > 1 && q.Split != ""; {
	case bothSidesServe && !strings.Contains(q.health.Stderr, "split cluster"):
		q.complain(command, "misses the split", q.health)
	case q.Split == "" && strings.Contains(q.health.Stderr, "split cluster"), q.hasNoFault() && q.health.Code != 0:
		q.complain(command, "raises a false alarm", q.health)
	}
}

// verdict is the part of the JSON output that status, top and doctor share.
type verdict struct {
	State, Headline, Meaning string
	Delayed                  bool
	rules                    []string // of doctor's findings
}

func (q *inquiry) askVerdict(command string) (v verdict, r cluster.Result, ok bool) {
	r = q.run(command + " -w json")
	var output struct {
		verdict
		Status   *verdict
		Findings []struct{ Rule string }
	}
	if json.Unmarshal([]byte(r.Stdout), &output) != nil {
		return v, r, false
	}
	if output.Status != nil {
		for _, finding := range output.Findings {
			output.Status.rules = append(output.Status.rules, finding.Rule)
		}
		return *output.Status, r, true
	}
	return output.verdict, r, true
}

func (v verdict) claimsSplit() bool { return strings.Contains(v.Headline, "separate clusters") }

// claimsOutage reports whether the verdict says that the whole cluster has no quorum.
func (v verdict) claimsOutage() bool {
	return strings.HasPrefix(v.Headline, "Quorum lost") || v.Headline == "The cluster has no leader"
}

func (q *inquiry) checkVerdict(command string) {
	v, r, ok := q.askVerdict(command)
	found := q.findable()
	servedElsewhere := slices.ContainsFunc(q.accepting, func(i int) bool { return q.Split == "" || i != 0 })
	foundServing := slices.ContainsFunc(found, func(i int) bool { return slices.Contains(q.accepting, i) })
	findsFault := slices.ContainsFunc(v.rules, func(rule string) bool { return rule != "open-peer-port" })
	problem := ""
	switch {
	case !ok && r.Code != 0 && command != "top" && q.asksOnlyRepairing() && q.Security == "": // it serves only certificate users
		if !strings.Contains(r.Stderr, "has not loaded its data") {
			problem = "does not say why it gives no verdict"
		}
	case !ok && (r.Code == 0 || len(found) > 0 && !(command == "top" && q.asksOnlyRepairing())): // the overview needs the users
		problem = "gives no verdict"
	case !ok:
	case q.canSeeSplit() && !v.claimsSplit():
		problem = "misses the split"
	case v.claimsSplit() && q.Split == "":
		problem = "reports a split that does not exist"
	case v.claimsSplit():
	case q.asksOnlyRepairing() && v.State == "down" && !strings.Contains(v.Headline, "rebuilding its data"):
		problem = "does not say that the member is rebuilding its data"
	case v.claimsOutage() && servedElsewhere:
		problem = "reports an outage while a quorum serves"
	case v.State == "down" && foundServing && q.Split == "":
		problem = "says down although it can find a member that serves"
	case len(q.accepting) == 0 && v.State != "down":
		problem = "misses that no write commits"
	case q.canSeeFault() && (v.State == "well" || command == "doctor" && (r.Code != 3 || v.State != "down" && !findsFault)):
		problem = "misses a fault"
	case q.hasNoFault() && command == "doctor" && q.Security == password: // the peer ports have no TLS
		if v.State != "well" || findsFault {
			problem = "raises a false alarm"
		} else if r.Code != 3 || len(v.rules) == 0 {
			problem = "misses the open peer ports"
		}
	case q.hasNoFault() && (v.State != "well" || r.Code != 0):
		problem = "raises a false alarm"
	}
	if problem != "" {
		q.complain(command, problem, r)
	}
}

func (q *inquiry) asksOnlyRepairing() bool { return q.Repair && slices.Equal(q.given, []int{1}) }

// checkCanStop asks about a member that responds. TestCanStop checks the answers about quorums.
func (q *inquiry) checkCanStop() {
	responding := slices.DeleteFunc(slices.Clone(q.given), func(i int) bool { return !q.responds(i) })
	if len(responding) == 0 {
		return
	}
	command := fmt.Sprintf("status --can-stop %x", q.member(responding[0]).ID)
	switch r := q.run(command); {
	case r.Code == 0 && q.canSeeSplit():
		q.complain(command, "approves a stop in a split cluster", r)
	case r.Code == 0 && len(q.given) > 1 && len(responding) == 1:
		q.complain(command, "approves stopping the last member that clients reach", r)
	case r.Code != 0 && q.hasNoFault():
		q.complain(command, "raises a false alarm", r)
	}
}

func (q *inquiry) checkHint() {
	if !q.asksOnlyRepairing() {
		return
	}
	if r := q.run("put key value"); r.Code == 0 || !strings.Contains(r.Stderr, "rebuilding its data") {
		q.complain("put", "does not say that the member is rebuilding its data", r)
	}
}

// checkNoFalseAlarm allows any verdict that can be true for a moment, such as that a member is unreachable.
func (q *inquiry) checkNoFalseAlarm() {
	for began := time.Now(); time.Since(began) < detectionTime; {
		for _, command := range []string{"status", "doctor"} {
			if v, r, _ := q.askVerdict(command); v.claimsSplit() || strings.HasPrefix(v.Headline, "Quorum lost") {
				q.complain(command, "raises a false alarm", r)
			}
		}
		if r := q.run("endpoint health"); strings.Contains(r.Stderr, "split cluster") {
			q.complain("endpoint health", "raises a false alarm", r)
		}
	}
}
