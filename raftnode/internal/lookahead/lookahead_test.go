package lookahead

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/quorumkv/quorumkv/storage/apply"
)

func encode(t *testing.T, r *pb.InternalRaftRequest) []byte {
	t.Helper()
	b, err := proto.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestChangeOf classifies every kind of request that etcd's API has.
func TestChangeOf(t *testing.T) {
	fields := (&pb.InternalRaftRequest{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		field, r := fields.Get(i), &pb.InternalRaftRequest{Header: apply.ByMember()}
		if field.Kind() != protoreflect.MessageKind {
			continue
		}
		r.ProtoReflect().Mutable(field)
		want, wantOK := Change{}, true
		switch name := string(field.Name()); {
		case r.LeaseGrant != nil:
			r.LeaseGrant.ID, want = -7, Change{Grant, -7}
		case r.LeaseRevoke != nil:
			r.LeaseRevoke.ID, want = 7, Change{Revoke, 7}
		case len(name) > 4 && name[:4] == "auth":
			want.Kind = Auth
		default:
			wantOK = false
		}
		if got, ok := changeOf(encode(t, r)); got != want || ok != wantOK {
			t.Errorf("%s: %v, %t; want %v, %t", field.Name(), got, ok, want, wantOK)
		}
	}
	if got, ok := changeOf(apply.TokenKeyRequest(make([]byte, 32))); ok {
		t.Errorf("a token key: %v", got)
	}
}

// revocations is a log in which the entry at index i revokes lease i.
type revocations struct {
	t     *testing.T
	last  uint64
	reads int
}

func (l *revocations) Committed() (index, term uint64) { return l.last, 1 }

func (l *revocations) Entry(index uint64) *raftpb.Entry {
	l.reads++
	request := encode(l.t, &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: int64(index)}})
	return &raftpb.Entry{Index: &index, Data: apply.EncodeBatch([]apply.Command{{Request: request}})}
}

func TestAdvanceIsBounded(t *testing.T) {
	const applied = 10
	log, s := &revocations{t: t, last: applied + 3*step}, &Scanner{}
	for more := true; more; {
		before := log.reads
		if more = s.Advance(log, applied); log.reads-before > step {
			t.Fatalf("one call reads %d entries", log.reads-before)
		}
	}
	if log.reads != 3*step || s.Horizon(applied) != log.last {
		t.Errorf("%d entries read, up to index %d", log.reads, s.Horizon(applied))
	}
	for id, want := range map[int64]bool{applied: false, applied + 1: true, applied + 3*step: true} {
		if got := s.Pending(Change{Revoke, id}, applied); got != want {
			t.Errorf("revocation of lease %d pending: %t", id, got)
		}
	}
	for range 3 {
		s.Advance(log, log.last)
	}
	if len(s.last)+len(s.found) > 0 {
		t.Errorf("%d applied changes are kept", len(s.found))
	}
}
