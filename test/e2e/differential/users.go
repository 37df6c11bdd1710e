package differential

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/test/internal/script"
)

// dismiss leaves both systems without users and roles, at the same auth revision. It reports whether that was possible.
func (p *pair) dismiss() bool {
	const mark = "mark"
	var revisions [2]uint64
	for i, s := range []system{p.want, p.got} {
		ask := func(request any) answer { return s.ask(0, 0, request) }
		ask(&pb.AuthenticateRequest{Name: root, Password: rootPassword})
		ask(&pb.AuthDisableRequest{})
		for client := range userClients {
			s.ask(0, client, &pb.AuthenticateResponse{})
		}
		users, _ := ask(&pb.AuthUserListRequest{}).message.(*pb.AuthUserListResponse)
		for _, name := range users.GetUsers() {
			ask(&pb.AuthUserDeleteRequest{Name: name})
		}
		roles, _ := ask(&pb.AuthRoleListRequest{}).message.(*pb.AuthRoleListResponse)
		for _, name := range roles.GetRoles() {
			ask(&pb.AuthRoleDeleteRequest{Role: name})
		}
		ask(&pb.AuthRoleAddRequest{Name: mark})
		status, ok := ask(&pb.AuthStatusRequest{}).message.(*pb.AuthStatusResponse)
		if !ok || status.Enabled {
			return false
		}
		revisions[i] = status.AuthRevision
	}
	a, b := revisions[0], revisions[1]
	if max(a, b)-min(a, b) > 100 {
		return false
	}
	same := &pb.AuthRoleGrantPermissionRequest{Name: mark, Perm: &authpb.Permission{Key: []byte(mark)}} // counts each time
	for ; a < b; a++ {
		p.want.ask(0, 0, same)
	}
	for ; b < a; b++ {
		p.got.ask(0, 0, same)
	}
	p.want.ask(0, 0, &pb.AuthRoleDeleteRequest{Role: mark})
	p.got.ask(0, 0, &pb.AuthRoleDeleteRequest{Role: mark})
	return true
}

// spread lets all members know what users may not do any more. One that lags behind answers by what it knows, as with etcd, which has one
// member here.
func (p *pair) spread(request any) {
	switch request.(type) {
	case *pb.AuthEnableRequest, *pb.AuthDisableRequest, *pb.AuthUserDeleteRequest, *pb.AuthUserChangePasswordRequest,
		*pb.AuthUserRevokeRoleRequest, *pb.AuthRoleDeleteRequest, *pb.AuthRoleRevokePermissionRequest:
	default:
		return
	}
	for node := range p.got.nodes() {
		p.got.ask(node, 0, &pb.AuthStatusRequest{})
	}
}

func levelToken(_ any, response proto.Message) bool {
	r, ok := response.(*pb.AuthenticateResponse)
	if !ok || r.Token == "" {
		return false
	}
	r.Token = "a token"
	return true
}

// loginCatchUp is how long a login waits for its member to apply earlier writes. After that, it waits only for changes to users.
const loginCatchUp = 250 * time.Millisecond

// excuseSlowLogin accepts an older revision in the header of a login that has waited for loginCatchUp.
func excuseSlowLogin(_ any, want, got *answer) bool {
	login, ok := got.message.(*pb.AuthenticateResponse)
	if !ok || got.took < loginCatchUp || got.revision() >= want.revision() {
		return false
	}
	login.Header.Revision = want.revision()
	return true
}

// Refusals of a caller whose name is not known.
const (
	nameMissing = "InvalidArgument: etcdserver: user name is empty"
	tokenWrong  = "Unauthenticated: etcdserver: invalid auth token"
)

func unknownCaller(a *answer) bool { return a.failure == nameMissing || a.failure == tokenWrong }

func excuseStream(request any, want, got *answer) bool {
	refused := false
	switch request.(type) {
	case *script.Stream:
		refused = want.failure != ""
	case *pb.WatchCreateRequest:
		r, _ := want.message.(*pb.WatchResponse)
		_, reason, _ := strings.Cut(r.GetCancelReason(), " desc = ")
		refused = reason != "" && strings.HasSuffix(got.failure, reason)
	}
	if !refused || !unknownCaller(got) {
		return false
	}
	*want = *got
	return true
}

func excuseStatus(request any, want, got *answer) bool {
	if _, ok := request.(*pb.AuthStatusRequest); !ok || want.failure != tokenWrong {
		return false
	}
	*want = *got
	return got.failure == ""
}

func skipEmptyPassword(_ *state, request any) bool {
	switch r := request.(type) {
	case *pb.AuthUserAddRequest:
		return r.Password == "" && !r.GetOptions().GetNoPassword()
	case *pb.AuthUserChangePasswordRequest:
		return r.Password == ""
	}
	return false
}

func excuseNoPassword(_ any, want, got *answer) bool {
	if want.failure != "Unknown: auth: authentication failed, password was given for no password user" ||
		got.failure != "InvalidArgument: etcdserver: authentication failed, invalid user ID or password" {
		return false
	}
	*want = *got
	return true
}

func excuseNothing(request any, want, got *answer) bool {
	nothing := false
	switch r := request.(type) {
	case *pb.TxnRequest:
		nothing = keyless(r)
	case *pb.AuthUserGetRequest:
		nothing = r.Name == ""
	}
	if !nothing || !unknownCaller(got) {
		return false
	}
	*want = *got
	return true
}

// keyless tells whether a transaction holds nothing but transactions of the same kind.
func keyless(r *pb.TxnRequest) bool {
	return len(r.Compare) == 0 && !slices.ContainsFunc(slices.Concat(r.Success, r.Failure), func(op *pb.RequestOp) bool {
		return op.GetRequestTxn() == nil || !keyless(op.GetRequestTxn())
	})
}

func skipEmptyRange(s *state, request any) bool {
	if !s.on {
		return false
	}
	empty := func(key, end []byte) bool {
		return len(end) > 0 && string(end) != "\x00" && bytes.Compare(key, end) >= 0
	}
	found := false
	eachKey(request, func(key, end []byte) { found = found || empty(key, end) })
	return found
}

// eachKey calls f for all that a request is about.
func eachKey(request any, f func(key, end []byte)) {
	switch r := request.(type) {
	case *pb.RangeRequest:
		f(r.Key, r.RangeEnd)
	case *script.Stream:
		f(r.Key, r.RangeEnd)
	case *pb.DeleteRangeRequest:
		f(r.Key, r.RangeEnd)
	case *pb.WatchCreateRequest:
		f(r.Key, r.RangeEnd)
	case *pb.TxnRequest:
		for _, c := range r.Compare {
			f(c.Key, c.RangeEnd)
		}
		for _, op := range slices.Concat(r.Success, r.Failure) {
			switch o := op.Request.(type) {
			case *pb.RequestOp_RequestRange:
				eachKey(o.RequestRange, f)
			case *pb.RequestOp_RequestDeleteRange:
				eachKey(o.RequestDeleteRange, f)
			case *pb.RequestOp_RequestTxn:
				eachKey(o.RequestTxn, f)
			}
		}
	}
}

func skipSameBegin(s *state, request any) bool {
	r, ok := request.(*pb.AuthRoleGrantPermissionRequest)
	if !ok || r.Perm == nil {
		return false
	}
	var again, beside bool
	for _, other := range s.grants {
		if other.Name == r.Name && bytes.Equal(other.Perm.Key, r.Perm.Key) {
			same := bytes.Equal(other.Perm.RangeEnd, r.Perm.RangeEnd)
			again = again || same && other.Perm.PermType != r.Perm.PermType
			beside = beside || !same
		}
	}
	return again && beside
}

func levelPermissions(_ any, response proto.Message) bool {
	r, ok := response.(*pb.AuthRoleGetResponse)
	if !ok {
		return false
	}
	slices.SortFunc(r.Perm, func(a, b *authpb.Permission) int {
		return cmp.Or(bytes.Compare(a.Key, b.Key), bytes.Compare(a.RangeEnd, b.RangeEnd))
	})
	r.Perm = slices.CompactFunc(r.Perm, func(a, b *authpb.Permission) bool { return proto.Equal(a, b) })
	return len(r.Perm) > 1
}
