package apply

import (
	"encoding/binary"
	"math"
	"unicode/utf8"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumkv/quorumkv/internal/wire/protofield"
	"github.com/quorumkv/quorumkv/storage/auth"
)

// The header of a command says who has asked for it. No client can write it. While authentication is on, it decides what becomes of the
// command, with the users and roles of the state in which the command is carried out:
//
//	user name and auth revision    a user, who has proved at that revision to be one
//	user name and ByCertificate    a user who has shown a certificate
//	ID 1                           a member, for itself
//	none                           a client without a name
//
// While authentication is off, nobody looks at it, and earlier builds never do.

// ByCertificate takes the place of an auth revision: a new password does not matter to who has a certificate.
const ByCertificate = math.MaxUint64

// memberID is the ID in the header of what a member asks for itself.
const memberID = 1

// ByMember returns the header of what a member asks for itself.
func ByMember() *pb.RequestHeader { return &pb.RequestHeader{ID: memberID} }

// demand is what a command takes of whoever asks for it.
type demand struct {
	auth.Needs
	// leases are those of which all keys have to be writable.
	leases []int64
	// byClients is set if no member ever asks for such a thing itself.
	byClients bool
}

var forRoot = auth.Needs{Root: true}

// demandOf returns what a request takes. What it does not know is for root and members.
func demandOf(r *pb.InternalRaftRequest) demand {
	switch {
	case r.Put != nil:
		return demand{NeedsOfPut(r.Put), addLease(nil, r.Put), true}
	case r.Txn != nil:
		d := demand{Needs: NeedsOfTxn(r.Txn), byClients: true}
		for op := range EachOp(r.Txn) {
			d.leases = addLease(d.leases, op.GetRequestPut())
		}
		return d
	case r.DeleteRange != nil:
		return demand{Needs: NeedsOfDeleteRange(r.DeleteRange), byClients: true}
	case r.LeaseGrant != nil, r.Alarm != nil && r.Alarm.GetAction() == pb.AlarmRequest_GET:
		return demand{}
	case r.LeaseRevoke != nil:
		return demand{leases: []int64{r.LeaseRevoke.GetID()}}
	case changesUsers(r):
		return demand{Needs: forRoot, byClients: true}
	}
	return demand{Needs: forRoot}
}

func addLease(leases []int64, r *pb.PutRequest) []int64 {
	if r.GetLease() == 0 {
		return leases
	}
	return append(leases, r.GetLease())
}

// judge says what speaks against a command, whose header is h, as far as it does not depend on leases.
func judge(users *auth.State, h *pb.RequestHeader, d *demand) error {
	name := h.GetUsername()
	switch {
	case !users.Enabled:
		return nil
	case name == "" && h.GetID() != memberID:
		return ErrNoName
	case name == "" && d.byClients:
		return ErrPermissionDenied
	case name == "":
		return nil
	case h.GetAuthRevision() != ByCertificate && !users.StillIs(name, h.GetAuthRevision()):
		return ErrOldProof
	case !users.Allows(name, d.Needs):
		return ErrPermissionDenied
	}
	return nil
}

// judge says what speaks against a command of etcd's.
func (m *Machine) judge(r *pb.InternalRaftRequest) error {
	users := m.auth.get().State
	if !users.Enabled {
		return nil
	}
	d := demandOf(r)
	if err := judge(users, r.GetHeader(), &d); err != nil {
		return err
	}
	user := r.GetHeader().GetUsername()
	if user == "" {
		return nil
	}
	for _, id := range d.leases {
		if allowed, _ := m.LeaseAccess(id, user, true); !allowed {
			return ErrPermissionDenied
		}
	}
	return nil
}

// Protobuf tags of the header in an InternalRaftRequest, and of its fields.
const (
	tagRequestHeader  = 100<<3 | 2
	tagHeaderID       = 1 << 3
	tagHeaderUser     = 2<<3 | 2
	tagHeaderRevision = 3 << 3
)

// appendHeader appends the field of a header, as the protobuf library encodes it. It appends nothing if there is none.
func appendHeader(b []byte, h *pb.RequestHeader) []byte {
	if h == nil {
		return b
	}
	size := protofield.NumberSize(h.ID) + protofield.BytesSize([]byte(h.Username)) + protofield.NumberSize(h.AuthRevision)
	b = binary.AppendUvarint(b, tagRequestHeader)
	b = binary.AppendUvarint(b, uint64(size))
	b = protofield.AppendNumber(b, tagHeaderID, h.ID)
	b = protofield.AppendBytes(b, tagHeaderUser, []byte(h.Username))
	return protofield.AppendNumber(b, tagHeaderRevision, h.AuthRevision)
}

// headerSize is the length of what appendHeader appends, or more.
func headerSize(h *pb.RequestHeader) int {
	if h == nil {
		return 0
	}
	return 2 + 2*protowire.SizeVarint(math.MaxUint64) + protofield.BytesSize([]byte(h.Username)) + 5
}

// decodeHeader fills h from what follows a command in an encoded InternalRaftRequest: nothing, or a header. It reports false, and leaves the
// request to the protobuf library, when there is anything that it does not know.
func decodeHeader(rest []byte, h *pb.RequestHeader) bool {
	last := h.Username
	h.ID, h.Username, h.AuthRevision = 0, "", 0
	if len(rest) == 0 {
		return true
	}
	f, rest, ok := protofield.Next(rest)
	return ok && f.Tag == tagRequestHeader && len(rest) == 0 && protofield.Each(f.Bytes, func(f protofield.Field) bool {
		switch f.Tag {
		case tagHeaderID:
			h.ID = f.Number
		case tagHeaderUser:
			if h.Username = last; string(f.Bytes) != last { // one user often asks for many things in a row
				h.Username = string(f.Bytes)
			}
			return utf8.Valid(f.Bytes)
		case tagHeaderRevision:
			h.AuthRevision = f.Number
		default:
			return false
		}
		return true
	})
}

// AskedBy adds to a request of [Change] or [UpdateRequest] who asks for it. Only a state in which authentication is on may get to see that:
// earlier builds do not understand it.
func AskedBy(request []byte, h *pb.RequestHeader) []byte {
	return appendHeader(request[:len(request):len(request)], h)
}

// ByMember adds to a request of [Change] or [UpdateRequest] that a member asks for itself, if the state wants to know.
func (v *View) ByMember(request []byte) []byte {
	if !v.Auth.Enabled {
		return request
	}
	return AskedBy(request, ByMember())
}

// header reads what [AskedBy] has added, nil if that is nothing.
func (r *fieldReader) header() *pb.RequestHeader {
	if len(r.rest) == 0 {
		return nil
	}
	h := &pb.RequestHeader{}
	if !decodeHeader(r.rest, h) {
		r.fail()
	}
	r.rest = nil
	return h
}
