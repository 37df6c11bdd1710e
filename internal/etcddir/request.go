package etcddir

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/lease"
)

// minLeaseTTL is the TTL in seconds to which etcd raises a shorter one, with its default election timeout.
const minLeaseTTL = 2

// parseRequest returns the request of an entry. It returns nil for an empty entry, a membership change and a request of the v2 API.
func parseRequest(e entry) (*pb.InternalRaftRequest, error) {
	if e.kind != raftpb.EntryNormal || len(e.data) == 0 || isV2(e.data) {
		return nil, nil
	}
	r := new(pb.InternalRaftRequest)
	if proto.Unmarshal(e.data, r) != nil {
		return nil, unknownRequest(e.Index)
	}
	return r, nil
}

func unknownRequest(index uint64) error {
	return refuse(ErrReplay, adviceRestart, "entry %d has an unknown request", index)
}

// asWrite returns a request in the form that the state machine applies, or nil if it cannot change keys or leases.
func asWrite(r *pb.InternalRaftRequest) *pb.InternalRaftRequest {
	// The request ID is dropped, because the state machine gives that field another meaning.
	user := &pb.RequestHeader{Username: r.GetHeader().GetUsername(), AuthRevision: r.GetHeader().GetAuthRevision()}
	switch {
	case r.GetPut() != nil, r.GetDeleteRange() != nil, r.GetLeaseRevoke() != nil, txnWrites(r.GetTxn()):
		return &pb.InternalRaftRequest{Header: user, Put: r.Put, DeleteRange: r.DeleteRange, LeaseRevoke: r.LeaseRevoke, Txn: r.Txn}
	case r.GetCompaction() != nil: // etcd checks no permissions when it applies a compaction or a grant
		return &pb.InternalRaftRequest{Header: apply.ByMember(), Compaction: r.Compaction}
	case r.GetLeaseGrant() != nil:
		l := lease.Lease{ID: r.LeaseGrant.GetID(), TTL: max(r.LeaseGrant.GetTTL(), minLeaseTTL)}
		if l.Valid() { // otherwise etcd has rejected it
			return &pb.InternalRaftRequest{Header: apply.ByMember(), LeaseGrant: &pb.LeaseGrantRequest{ID: l.ID, TTL: l.TTL}}
		}
	}
	return nil
}

func txnWrites(txn *pb.TxnRequest) bool {
	for op := range apply.EachOp(txn) {
		if op.GetRequestPut() != nil || op.GetRequestDeleteRange() != nil {
			return true
		}
	}
	return false
}

func isKeyOrLeaseRequest(r *pb.InternalRaftRequest) bool {
	return r.Range != nil || r.Put != nil || r.DeleteRange != nil || r.Txn != nil || r.Compaction != nil || r.LeaseGrant != nil ||
		r.LeaseRevoke != nil
}

// isIrrelevant reports whether a request only reads, or changes something that a takeover does not keep.
func isIrrelevant(r *pb.InternalRaftRequest) bool {
	return r.LeaseCheckpoint != nil || r.Authenticate != nil || r.AuthStatus != nil ||
		r.AuthUserGet != nil || r.AuthUserList != nil || r.AuthRoleGet != nil || r.AuthRoleList != nil ||
		r.ClusterVersionSet != nil || r.ClusterMemberAttrSet != nil || r.DowngradeInfoSet != nil || r.DowngradeVersionTest != nil
}

func changesAuth(r *pb.InternalRaftRequest) bool {
	return r.AuthEnable != nil || r.AuthDisable != nil ||
		r.AuthUserAdd != nil || r.AuthUserDelete != nil || r.AuthUserChangePassword != nil || r.AuthUserGrantRole != nil ||
		r.AuthUserRevokeRole != nil || r.AuthRoleAdd != nil || r.AuthRoleDelete != nil || r.AuthRoleGrantPermission != nil ||
		r.AuthRoleRevokePermission != nil
}
