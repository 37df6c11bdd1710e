package takeover

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/wire/fencefile"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

func TestCheckSurvivors(t *testing.T) {
	const term = 3
	voter := twoSites(1)
	voter.LastTerm = term
	sole := voter
	sole.Peers = voter.Peers[2:]
	peer := func(id uint64) apply.Member { return twoSites(id).Self }
	member := func(id, term, index, commit uint64) reply {
		return reply{peer: peer(id), account: &peerpb.Account{Cluster: oldCluster, LastTerm: term, LastIndex: index, Commit: commit}}
	}
	offering := func(cluster, index uint64) reply {
		return reply{peer: peer(2), Offer: &Offer{ClusterID: cluster, Last: Position{term, index}}}
	}
	switched := reply{peer: peer(2), Decision: &Decision{FormerClusterID: oldCluster, Base: Position{term, lastIndex + 1}}}
	for name, tc := range map[string]struct {
		former  fencefile.Former
		replies []reply
		refusal string
	}{
		"the same log":                   {voter, []reply{member(2, term, lastIndex, lastIndex)}, ""},
		"a deposed leader's longer log":  {voter, []reply{member(2, term-1, lastIndex+9, 1)}, ""},
		"a commit index that lags":       {voter, []reply{member(2, term, lastIndex+1, 1)}, "on m2 (2) instead"},
		"a shorter log of a later term":  {voter, []reply{member(2, term+1, lastIndex-1, lastIndex-1)}, "on m2 (2) instead"},
		"the most recent of several":     {voter, []reply{member(2, term, 99, 52), member(5, term+1, 53, 1)}, "on m5 (5) instead"},
		"an earlier release":             {voter, []reply{member(2, 0, 0, lastIndex+1)}, "has committed index 51"},
		"recovered by an earlier one":    {twoSites(1), []reply{member(2, term, lastIndex, lastIndex)}, ""},
		"a sole voter's unsynced entry":  {sole, []reply{member(5, term, lastIndex+1, lastIndex)}, ""},
		"an old copy of a sole voter":    {sole, []reply{member(5, term, 60, 60)}, "on m5 (5) instead"},
		"a newer offer":                  {voter, []reply{offering(oldCluster, lastIndex+1)}, "on m2 (2) instead"},
		"an older offer":                 {voter, []reply{offering(oldCluster, lastIndex-1)}, ""},
		"an offer of another cluster":    {voter, []reply{offering(newCluster, lastIndex+1)}, ""},
		"a peer that has switched":       {voter, []reply{switched}, "on m2 (2) instead"},
		"a running etcd":                 {voter, []reply{{peer: peer(2), etcd: true}}, "cannot be compared"},
		"a sole voter's learner in etcd": {sole, []reply{{peer: peer(5), etcd: true}}, ""},
	} {
		err := checkSurvivors(forcing, tc.former, tc.replies)
		if errors.Is(err, ErrRefused) != (tc.refusal != "") || !strings.Contains(fmt.Sprint(err), tc.refusal) {
			t.Errorf("%s: got %v, want the refusal %q", name, err, tc.refusal)
		}
	}
}

func TestRecoveryAtAnotherAddress(t *testing.T) {
	for leader, refused := range map[uint64]bool{0: true, 2: false} {
		newer := survivor(1, lastIndex+1)
		newer.Leader = leader
		c := Config{PeerURLs: []string{"http://10.0.0.9:2380"}, Prober: survivors{newer}, Logger: hclog.NewNullLogger()}
		if _, err := c.CheckFence(t.Context(), recovered(t), nil); errors.Is(err, ErrRefused) != refused {
			t.Errorf("the peer has leader %d: got %v, want a refusal: %t", leader, err, refused)
		}
	}
}
