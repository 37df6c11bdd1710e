package availability

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// expectation is a set of outcomes that QuorumKV must have in a scenario. They follow from docs/failover.md and docs/guarantees.md.
type expectation uint

const (
	safetyOnly     expectation = 1 << iota // nothing but correct results and a recovery, which every scenario checks
	allServe                               // the second half has no bad request
	othersServe                            // the second half has at most one member's share of bad requests
	noFailures                             // the requests of the second half succeed, but may be slow
	keepsLeases                            // in both halves, because a lease is lost several seconds after the cause
	keepsLeader                            // the term does not advance
	replacesLeader                         // another member leads at the end of the fault
	catchesUp                              // a returning follower serves, and has received at most maxCatchUpBytes
	fewRetries                             // the client sends at most maxTrafficFactor times the bytes that it sends to etcd

	// masked means that clients do not notice the fault once the cluster has reacted.
	masked = allServe | keepsLeases
	// onlySlow means that clients notice nothing but latency by then.
	onlySlow = noFailures | keepsLeases
)

const (
	// shareMargin is in percentage points. Reopened streams also take turns in the client's round robin, so the shares are not exact.
	shareMargin = 5
	// maxCatchUpBytes allows for headers, new writes and one repeated append. The follower of returnAfterOutage lacks about 1.1 MB.
	maxCatchUpBytes  = 2.5e6
	maxTrafficFactor = 3
)

// unmet describes the expectations that a result does not meet.
func (e expectation) unmet(r *result, members int) (found []string) {
	check := func(kind expectation, met bool, format string, args ...any) {
		if e&kind != 0 && !met {
			found = append(found, fmt.Sprintf(format, args...))
		}
	}
	share := 100/float64(members) + shareMargin
	check(allServe, r.lateBadPercent == 0, "bad requests: %.2f %% in the second half, want none", r.lateBadPercent)
	check(othersServe, r.lateBadPercent <= share, "bad requests: %.1f %% in the second half, want at most %.1f %%", r.lateBadPercent, share)
	check(noFailures, r.lateFailedPercent == 0, "failed requests: %.2f %% in the second half, want none", r.lateFailedPercent)
	check(keepsLeases, r.leasesLost == 0, "leases lost: %d, want none", r.leasesLost)
	check(keepsLeader, r.terms == 0, "leadership is not stable: the term advanced by %d, with %d leader changes", r.terms, r.leaderChanges)
	check(replacesLeader, r.leaderReplaced, "leadership did not move: the first leader leads at the end of the fault")
	check(catchesUp, r.catchUp.served && r.catchUp.bytes <= maxCatchUpBytes, "catch-up: %v, want at most %.1f MB", r.catchUp, maxCatchUpBytes/1e6)
	return found
}

// enforced returns the expectations that fail a run with a fault of the given length. A shortened fault does not leave the members
// enough time to react. Another duration also changes the backlog of a returning follower.
func (sc scenario) enforced(length time.Duration) expectation {
	switch {
	case length == sc.length():
		return sc.expect
	case length > sc.length():
		return sc.expect &^ catchesUp
	case sc.stable:
		return keepsLeader
	}
	return safetyOnly
}

func TestEveryScenarioHasAnExpectation(t *testing.T) {
	for _, sc := range scenarios {
		if sc.expect == 0 || sc.stable && sc.expect&keepsLeader == 0 {
			t.Errorf("%s lacks its expectation", sc)
		}
	}
}

func TestScenariosHaveValidSteps(t *testing.T) {
	for _, sc := range scenarios {
		if err := (testbed.Plan{Members: max(3, sc.minMembers), Steps: testbed.MustParse(sc.steps)}).Validate(); err != nil {
			t.Errorf("%s: %v", sc, err)
		}
	}
}

func TestUnmetExpectations(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	// observed is the result of a fault of 20 s whose second half has two good requests beside the given history.
	observed := func(h history) result {
		h.requests = append(h.requests, request{start: at(18), end: at(18)}, request{start: at(19), end: at(19)})
		return result{experience: h.experience(at(0), at(20))}
	}
	early := observed(history{requests: []request{{start: at(9), end: at(14), err: context.DeadlineExceeded}}})
	failed := observed(history{requests: []request{{start: at(11), end: at(11), err: context.DeadlineExceeded}}})
	slow := observed(history{requests: []request{{start: at(11), end: at(13)}}})
	for name, tc := range map[string]struct {
		expect  expectation
		members int
		result  result
		want    string
	}{
		"failure in the first half":  {masked | noFailures | keepsLeader, 3, early, ""},
		"failure in the second half": {masked, 3, failed, "bad requests"},
		"slow request":               {masked, 3, slow, "bad requests"},
		"no requests":                {masked, 3, result{experience: history{}.experience(at(0), at(20))}, "bad requests"},
		"lost lease":                 {masked, 3, observed(history{leaseLosses: []leaseLoss{{at: at(8)}}}), "leases lost"},
		"no guarantee":               {safetyOnly, 3, failed, ""},
		"slowness is allowed":        {noFailures, 3, slow, ""},
		"failure is not allowed":     {noFailures, 3, failed, "failed requests"},
		"a third with three members": {othersServe, 3, failed, ""},
		"a third with five members":  {othersServe, 5, failed, "bad requests"},
		"same leader in a new term":  {keepsLeader, 3, result{terms: 1}, "leadership is not stable"},
		"leader replaced":            {replacesLeader, 3, result{leaderReplaced: true}, ""},
		"leader returned":            {replacesLeader, 3, result{terms: 2, leaderChanges: 2}, "leadership did not move"},
		"backlog sent once":          {catchesUp, 3, result{catchUp: catchUp{served: true, bytes: 1e6}}, ""},
		"backlog sent many times":    {catchesUp, 3, result{catchUp: catchUp{served: true, bytes: 28e6}}, "catch-up"},
		"follower does not serve":    {catchesUp, 3, result{catchUp: catchUp{bytes: 1e6}}, "catch-up"},
	} {
		found := tc.expect.unmet(&tc.result, tc.members)
		if kind, _, _ := strings.Cut(strings.Join(found, "\n"), ":"); kind != tc.want {
			t.Errorf("%s: got %q, want %q", name, found, tc.want)
		}
	}
}

func TestEnforcedExpectations(t *testing.T) {
	const all = masked | keepsLeader | catchesUp
	for _, tc := range []struct {
		stable bool
		length time.Duration
		want   expectation
	}{
		{false, defaultDuration, all},
		{false, time.Hour, masked | keepsLeader},
		{false, time.Second, safetyOnly},
		{true, time.Second, keepsLeader},
	} {
		if got := (scenario{expect: all, stable: tc.stable}).enforced(tc.length); got != tc.want {
			t.Errorf("%+v: got %d", tc, got)
		}
	}
}
