package leases

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/lease"
)

// fakeState has the entries after index 5, which all members have applied. Every lease has the same number of keys.
type fakeState struct {
	entries   []*raftpb.Entry
	committed uint64
	keys      int
}

func (s *fakeState) Entry(index uint64) *raftpb.Entry { return s.entries[index-6] }
func (s *fakeState) Keys(int64) int                   { return s.keys }

func (s *fakeState) Committed() (index, term uint64) {
	if s.committed == 5 {
		return 5, 1
	}
	return s.committed, s.Entry(s.committed).GetTerm()
}

// append adds an entry with one command.
func (s *fakeState) append(term uint64, request []byte) {
	s.entries = append(s.entries, &raftpb.Entry{
		Index: new(uint64(6 + len(s.entries))), Term: &term, Data: apply.EncodeBatch([]apply.Command{{Request: request}}),
	})
}

// newLeaderWith returns a cluster whose leader has applied no entry of its term, and has this request of its predecessor in its log.
func newLeaderWith(inherited []byte) (*cluster, *fakeState) {
	c, state := newCluster(), &fakeState{committed: 5}
	state.append(1, inherited)
	state.append(2, nil)
	c.members[1].cfg.State, c.members[1].standing.Settled = state, false
	return c, state
}

func TestInheritedRevocation(t *testing.T) {
	c, state := newLeaderWith(revokeRequest(7))
	response := c.members[2].renew()
	for _, state.committed = range []uint64{5, 7} {
		c.deliver()
		if value, err := response(); err == nil {
			t.Fatalf("commit index %d: response %d, although the revocation is in the log", state.committed, value)
		}
	}
	c.members[1].standing.Applied = 7
	c.members[1].Applied([]apply.LeaseChange{{Index: 6, Lease: lease.Lease{ID: 7}, Revoked: true}})
	c.deliver()
	if value, err := response(); value != NoLease || err != nil {
		t.Errorf("after the revocation is applied: %d, %v", value, err)
	}
}

func TestRenewalPassesTheRevocationOfAnotherLease(t *testing.T) {
	c, state := newLeaderWith(revokeRequest(8))
	state.committed = 7
	response := c.members[2].renew()
	c.deliver()
	if value, err := response(); value != ttl || err != nil {
		t.Errorf("%d, %v", value, err)
	}
}

// A revocation may fail when it is applied, for lack of a permission. The renewals that waited for it must have kept the lease alive.
func TestDeferredRenewalsKeepTheLease(t *testing.T) {
	c, state := newLeaderWith(revokeRequest(7))
	state.committed = 7
	for range ttl {
		c.members[2].renew()
		c.pass(2 * time.Second)
	}
	if got := c.members[1].commands; len(got) > 0 {
		t.Errorf("the leader lets the lease expire: %v", got)
	}
}
