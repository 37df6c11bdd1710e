package bootstrap

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// The guard stops a member only for a caller that cannot be a stranger at a wrong address.
func TestSplitGuardVerdicts(t *testing.T) {
	type scene struct {
		g                         *Guard
		c                         transport.Caller
		members                   []apply.Member
		holding, refuses, removed bool
	}
	var (
		holding      = func(s *scene) { s.holding = true }
		refuses      = func(s *scene) { s.refuses = true }
		removed      = func(s *scene) { s.removed = true }
		foreign      = func(s *scene) { s.c.Cluster = 99 }
		otherMember  = func(s *scene) { s.c.Wanted = 99 }
		otherName    = func(s *scene) { s.c.WantedName = "x" }
		otherAddress = func(s *scene) { s.c.Authority = "x:1" }
		waitedLonger = func(s *scene) { s.c.Waited = 2 * time.Hour }
		leaderless   = func(s *scene) { s.c.HasLeader = false }
		hadData      = func(s *scene) { s.g.bootstrapped = false }
		firstMember  = func(s *scene) { s.g.firstMember = true }
		restored     = func(s *scene) { s.g.bootstrapped, s.g.restored = false, true }
		hasVoter     = func(s *scene) { s.members = append(s.members, apply.Member{ID: 5}) }
		hasLearner   = func(s *scene) { s.members = append(s.members, apply.Member{ID: 5, Learner: true}) }
		inFlags      = func(s *scene) { s.g.flags.InitialCluster = flagsOf("a", "t", "a=a:1,b=b:1").InitialCluster }
	)
	type changes = []func(*scene)
	for name, tc := range map[string]struct {
		changes changes
		stops   bool
	}{
		"same IDs during the hold":                       {changes{holding, otherName, leaderless}, true},
		"replaced member during the hold":                {changes{holding, otherMember}, true},
		"other cluster during the hold":                  {changes{holding, foreign, leaderless}, true},
		"other cluster, waiting before the bootstrap":    {changes{foreign, waitedLonger}, true},
		"refusal of the only voter":                      {changes{refuses, hadData, hasLearner}, true},
		"refusal of initial members that were all wiped": {changes{refuses, hasVoter, waitedLonger}, true},
		"wiped member of a restored cluster":             {changes{foreign, hasVoter, waitedLonger}, true},
		"working cluster that the flags name":            {changes{foreign, hadData, inFlags}, true},
		"restored beside a working cluster":              {changes{holding, foreign, restored}, true},
		"working cluster that started to call later":     {changes{foreign}, true},
		"first member that was replaced":                 {changes{firstMember, hadData, otherMember, otherName, leaderless}, true},
		"working cluster that has another name here":     {changes{holding, foreign, otherName}, true},

		"leaderless stranger with another name":           {changes{holding, foreign, otherName, leaderless}, false},
		"stranger with another name that calls later":     {changes{foreign, otherName}, false},
		"stranger with the same IDs at another URL":       {changes{holding, refuses, otherAddress}, false},
		"stranger that started to call later":             {changes{foreign, leaderless}, false},
		"old cluster beside an established member":        {changes{foreign, firstMember, hadData}, false},
		"joining member that is not listed yet":           {changes{firstMember}, false},
		"old member after a recovery":                     {changes{holding, foreign, hadData, waitedLonger}, false},
		"recovered beside old members":                    {changes{holding, foreign, restored, leaderless}, false},
		"old quorum returns after a recovery":             {changes{foreign, restored, waitedLonger}, false},
		"old member beside new initial members":           {changes{foreign, hasVoter, waitedLonger, leaderless}, false},
		"old member that the flags name":                  {changes{foreign, hadData, inFlags, leaderless}, false},
		"old cluster after the new one has grown":         {changes{foreign, hadData, inFlags, hasLearner}, false},
		"forgotten member with the same IDs":              {changes{refuses, hasVoter}, false},
		"member that joined before a late initial member": {changes{hasVoter, waitedLonger}, false},
		"removed member that started before this one":     {changes{removed, waitedLonger}, false},
		"lagging member that wants a former member":       {changes{otherMember}, false},
	} {
		cfg := flagsOf("a", "t", "a=a:1")
		s := &scene{
			members: []apply.Member{{ID: 2}},
			c: transport.Caller{
				Cluster: 1, Member: 3, URLs: []string{"http://b:1"}, HasLeader: true, Wanted: 2, WantedName: "a", Authority: "a:1", Waited: time.Minute,
			},
		}
		s.g = &Guard{
			flags: cfg, cluster: 1, self: 2, bootstrapped: true, started: time.Now().Add(-time.Hour), logger: hclog.NewNullLogger(),
			node:     Node{Members: func() []apply.Member { return s.members }, WasRemoved: func(uint64) bool { return s.removed }},
			released: make(chan struct{}), stops: make(chan Stop, 1), notices: map[string]notice{},
		}
		for _, change := range tc.changes {
			change(s)
		}
		if !s.holding {
			close(s.g.released)
		}
		if s.g.UnknownCaller(s.c); s.refuses {
			s.g.RefusedByCaller(s.c, peerpb.Refusal("wiped"))
		}
		if stops := len(s.g.stops) > 0; stops != tc.stops {
			t.Errorf("%s: stops %v, want %v", name, stops, tc.stops)
		}
	}
}
