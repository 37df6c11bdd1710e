package apply

import (
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Replay applies a request from etcd's WAL to an adopted state. It does not advance the applied index: see [Machine.ContinueAt].
//
// A request that the data rejects, such as a put with a missing lease, changes nothing and returns nil, because etcd rejected it for the
// same reason. A request that fails the permission check returns [ErrNoName], [ErrOldProof] or [ErrPermissionDenied]. After any other
// error the machine must not be used.
func (m *Machine) Replay(r *pb.InternalRaftRequest) error {
	if m.err != nil {
		return m.err
	}
	if r.LeaseRevoke != nil {
		if keys, _ := m.leases.Held(r.LeaseRevoke.GetID()); keys.Len() == 0 { // etcd checks only the permissions for the lease's keys
			r = &pb.InternalRaftRequest{Header: ByMember(), LeaseRevoke: r.LeaseRevoke}
		}
	}
	_, err := m.executeRequest(r, false)
	m.leaseChanges, m.work = nil, Work{}
	if _, isOutcome := outcomeOf(err); isOutcome {
		for _, rejection := range dataRejections {
			if errors.Is(err, rejection) {
				return nil
			}
		}
	}
	return err
}

// Authorize makes the permission checks of [Machine.Replay] that do not depend on the keys of a lease.
func Authorize(users *auth.State, r *pb.InternalRaftRequest) error {
	return judge(users, r.GetHeader(), new(demandOf(r)))
}

// dataRejections are the outcomes that depend only on keys and leases.
var dataRejections = []error{ErrLeaseNotFound, ErrLeaseExists, ErrKeyNotFound, mvcc.ErrCompacted, mvcc.ErrFutureRevision}

// ContinueAt advances an adopted state to the last index and term of the log that it replaces. Neither value decreases.
func (m *Machine) ContinueAt(index, term uint64) {
	m.index, m.term = max(m.index, index), max(m.term, term)
	m.publish()
}
