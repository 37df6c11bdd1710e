package differential

import (
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/test/internal/script"
)

// Names and passwords of a history. There are few, so that requests meet.
var (
	userNames = []string{"root", "ann", "ben", "cat"}
	roleNames = []string{"root", "r", "s", "t"}
	passwords = []string{"one", "one", "one", "two"}
)

const (
	root         = "root"
	rootPassword = "root" // never another one: whoever clears up has to log in
	userClients  = 6      // the first never logs in
)

// people is what the test knows of the users of a history.
type people struct {
	on     bool                // whether authentication is
	late   bool                // it was switched on, and nobody has logged in yet
	logins [userClients]string // as whom each client has logged in last
	grants []*pb.AuthRoleGrantPermissionRequest
}

// note learns from a request that was answered without an error.
func (p *people) note(c call) {
	switch r := c.request.(type) {
	case *pb.AuthEnableRequest:
		p.on, p.late = true, p.late || !p.on
	case *pb.AuthDisableRequest:
		p.on = false
	case *pb.AuthenticateRequest:
		p.logins[c.client] = r.Name
	case *pb.AuthRoleGrantPermissionRequest:
		p.grants = append(p.grants, r)
	}
}

// founding makes some users and roles, and switches authentication on.
func (g *generator) founding() []any {
	requests := []any{&pb.AuthUserAddRequest{Name: root, Password: rootPassword}, &pb.AuthUserGrantRoleRequest{User: root, Role: root}}
	for i, user := range userNames[1:] {
		role := roleNames[1+i]
		requests = append(requests, &pb.AuthUserAddRequest{Name: user, Password: passwords[0]}, &pb.AuthRoleAddRequest{Name: role},
			&pb.AuthUserGrantRoleRequest{User: user, Role: role})
		for range 2 { // perhaps with a gap
			requests = append(requests, &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: g.permission()})
		}
	}
	return append(requests, &pb.AuthEnableRequest{})
}

// allLogIn gives most clients a token. None counts that is older than authentication.
func (g *generator) allLogIn() (requests []any) {
	for _, user := range slices.Concat(userNames, userNames) {
		requests = append(requests, &pb.AuthenticateRequest{Name: user, Password: g.password(user)})
	}
	return requests
}

// withUsers returns requests to be sent at once, as step does.
func (g *generator) withUsers() []any {
	if !g.on && len(g.planned) == 0 && g.chance(40) {
		g.planned = g.founding()
	}
	if g.late && len(g.planned) == 0 {
		g.planned, g.late = g.allLogIn(), false
	}
	g.planned = slices.DeleteFunc(g.planned, g.skipped) // roles may have permissions of an earlier founding
	if len(g.planned) > 0 {
		next := g.planned[:1]
		g.planned = g.planned[1:]
		return next
	}
	switch g.rng.IntN(5) {
	case 0:
		return g.some(1, g.aboutUsers)
	case 3:
		return g.some(1, g.leased)
	case 1:
		return g.some(1+g.rng.IntN(4), g.small)
	case 2:
		return g.some(1, g.watchAnswer)
	default:
		return g.anyStep()
	}
}

func (g *generator) user() string { return userNames[g.rng.IntN(len(userNames))] }
func (g *generator) role() string { return roleNames[g.rng.IntN(len(roleNames))] }

// password is mostly the user's.
func (g *generator) password(user string) string {
	if user == root {
		return rootPassword
	}
	return passwords[g.rng.IntN(len(passwords))]
}

// aboutUsers returns a request about users and roles.
func (g *generator) aboutUsers() any {
	user, role := g.user(), g.role()
	if g.chance(50) {
		user, role = "", ""
	}
	switch n := g.rng.IntN(100); {
	case n < 15:
		r := &pb.AuthenticateRequest{Name: user, Password: g.password(user)}
		if g.chance(10) {
			r.Password = ""
		}
		return r
	case n < 17:
		return &pb.AuthenticateResponse{Token: []string{"", "nobody.has.this", "x"}[g.rng.IntN(3)]}
	case n < 35:
		r := &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: g.permission()}
		if g.chance(30) {
			r.Perm = nil
		}
		return r
	case n < 45:
		key, end := g.granted()
		return &pb.AuthRoleRevokePermissionRequest{Role: role, Key: key, RangeEnd: end}
	case n < 53:
		return &pb.AuthUserGrantRoleRequest{User: user, Role: role}
	case n < 58:
		return &pb.AuthUserRevokeRoleRequest{Name: user, Role: role}
	case n < 64:
		r := &pb.AuthUserAddRequest{Name: user, Password: g.password(user)}
		if user != root && g.chance(5) {
			r.Password, r.Options = "", &authpb.UserAddOptions{NoPassword: true}
		}
		return r
	case n < 67:
		return &pb.AuthUserDeleteRequest{Name: user}
	case n < 71:
		if user == root {
			user = userNames[1]
		}
		return &pb.AuthUserChangePasswordRequest{Name: user, Password: g.password(user)}
	case n < 75:
		return &pb.AuthRoleAddRequest{Name: role}
	case n < 77:
		return &pb.AuthRoleDeleteRequest{Role: role}
	case n < 82:
		return &pb.AuthUserGetRequest{Name: user}
	case n < 88:
		return &pb.AuthRoleGetRequest{Role: role}
	case n < 91:
		return &pb.AuthUserListRequest{}
	case n < 94:
		return &pb.AuthRoleListRequest{}
	case n < 97:
		return &pb.AuthStatusRequest{}
	case n < 98:
		return &pb.AuthDisableRequest{}
	default:
		return &pb.AuthEnableRequest{}
	}
}

func (g *generator) permission() *authpb.Permission {
	p := &authpb.Permission{PermType: authpb.Permission_Type(g.rng.IntN(3)), Key: g.key(), RangeEnd: g.end()}
	if g.chance(2) { // a range between two of the letters at the beginning of keys
		from := g.rng.IntN(5)
		p.Key, p.RangeEnd = g.keyAt(from), g.keyAt(from+1+g.rng.IntN(5-from))
	}
	return p
}

// granted returns a range that was granted, or one that begins and ends where others do.
func (g *generator) granted() (key, end []byte) {
	if len(g.grants) == 0 {
		return g.key(), g.end()
	}
	one, other := g.grants[g.rng.IntN(len(g.grants))], g.grants[g.rng.IntN(len(g.grants))]
	if g.chance(2) {
		other = one
	}
	return one.Perm.Key, other.Perm.RangeEnd
}

// small returns a request that needs few permissions: one operation, alone or somewhere in a transaction.
func (g *generator) small() any {
	key, end := g.granted()
	if g.chance(2) {
		end = nil
	}
	op := &pb.RequestOp{}
	var alone any
	switch g.rng.IntN(4) {
	case 0:
		r := &pb.PutRequest{Key: key, Value: g.value(), PrevKv: g.chance(3)}
		op.Request, alone = &pb.RequestOp_RequestPut{RequestPut: r}, r
	case 1:
		r := &pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: g.chance(3)}
		op.Request, alone = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}, r
	default:
		r := &pb.RangeRequest{Key: key, RangeEnd: end}
		op.Request, alone = &pb.RequestOp_RequestRange{RequestRange: r}, r
	}
	for range g.rng.IntN(4) {
		t := &pb.TxnRequest{}
		if g.chance(4) {
			t.Compare = []*pb.Compare{{Key: g.key(), Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: g.rng.Int64N(2)}}}
		}
		if g.chance(3) {
			t.Failure = []*pb.RequestOp{op}
		} else {
			t.Success = []*pb.RequestOp{op}
		}
		op, alone = &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: t}}, t
	}
	return alone
}

// leased returns a request about a lease, or gives one a key.
func (g *generator) leased() any {
	switch g.rng.IntN(6) {
	case 0, 1:
		return g.lease()
	case 2:
		return &pb.LeaseKeepAliveRequest{ID: g.leaseID()}
	}
	key, _ := g.granted()
	return &pb.PutRequest{Key: key, Lease: g.leaseID()}
}

// watchAnswer asks for a watch. Whether there may be one is answered at once.
func (g *generator) watchAnswer() any {
	key, end := g.granted()
	return &pb.WatchCreateRequest{Key: key, RangeEnd: end}
}

// client chooses who sends a request. What only root may do is mostly sent by root.
func (g *generator) client(request any) int {
	if !g.users {
		return g.rng.IntN(clients)
	}
	client := g.rng.IntN(userClients)
	switch request.(type) {
	case *pb.PutRequest, *pb.RangeRequest, *script.Stream, *pb.DeleteRangeRequest, *pb.TxnRequest, *pb.WatchCreateRequest,
		*pb.LeaseGrantRequest, *pb.LeaseRevokeRequest, *pb.LeaseKeepAliveRequest, *pb.LeaseTimeToLiveRequest, *pb.LeaseLeasesRequest:
	case *pb.AuthenticateRequest, *pb.AuthenticateResponse:
		return 1 + g.rng.IntN(userClients-1)
	default:
		if byRoot := slices.Index(g.logins[:], root); byRoot >= 0 && !g.chance(5) {
			return byRoot
		}
	}
	return client
}
