package server

import (
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/login"
	"github.com/quorumkv/quorumkv/server/token"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
)

// authServer is etcdserverpb.Auth. Changes of users and roles go through the log. What it reads is linearizable, as in etcd. Who may ask
// is decided before.
type authServer struct {
	*api
	pb.UnsafeAuthServer // a method missing here is a compile error
}

// errLoginsWait makes clients try again. etcd's text for too many requests would end their watches.
var errLoginsWait = guards.Logins.Reject(status.Error(codes.Unavailable, "etcdserver: "+login.ErrBusy.Error()))

// loginError rewords a temporary error for the login with which clientv3 opens a watch stream, and which has no deadline. The client ends
// its watches after any of etcd's own texts, and tries again after others.
func loginError(ctx context.Context, err error) error {
	if _, limited := ctx.Deadline(); limited || status.Code(err) != codes.Unavailable || err == apiext.ErrRedirect || !failover.FromGoClient(ctx) {
		return err
	}
	return status.Error(codes.Unavailable, rpc.ErrorText(err)+"; try to log in again")
}

// Authenticate gives a token to whoever knows a user's password.
func (s *authServer) Authenticate(ctx context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	users, err := s.usersForLogin(ctx)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	if !users.Enabled {
		return nil, rpctypes.ErrGRPCAuthNotEnabled
	}
	proof, err := s.prepareToken(ctx, r.GetName(), r.GetPassword())
	switch {
	case errors.Is(err, login.ErrFailed):
		return nil, rpctypes.ErrGRPCAuthFailed
	case errors.Is(err, login.ErrBusy):
		return nil, errLoginsWait
	case err != nil:
		return nil, rpc.ToStatus(err)
	}
	t, err := s.tokens.Issue(proof, s.users())
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	return &pb.AuthenticateResponse{Header: s.header.Fill(nil), Token: t}, nil
}

// prepareToken checks a password, publishes this member's token key if necessary, and returns the statement for the token.
//
// The first check keeps unauthenticated callers from causing a write. The second notices a password that was set during that write, which
// would invalidate the token before the client has it. It runs bcrypt only in that case, because successful checks are cached.
func (s *authServer) prepareToken(ctx context.Context, name, password string) (token.Statement, error) {
	if _, err := s.logins.Check(ctx, s.users, name, password); err != nil {
		return token.Statement{}, err
	}
	if err := s.tellKey(ctx); err != nil {
		return token.Statement{}, err
	}
	return s.logins.Check(ctx, s.users, name, password)
}

// loginCatchUp is how long a login waits for this member to apply the writes that were acknowledged before it.
const loginCatchUp = 250 * time.Millisecond

// usersForLogin reads the users and roles linearizably.
//
// It first waits for the whole state, so that the response's header has the current revision, as in etcd. A slow apply must not block a
// login, because clientv3 logs in before it opens a keep-alive stream. After loginCatchUp it therefore waits only for changes to users.
func (s *authServer) usersForLogin(ctx context.Context) (*auth.State, error) {
	brief, cancel := context.WithTimeout(ctx, loginCatchUp)
	defer cancel()
	if v, err := s.node.Read(brief); err == nil {
		return v.Auth, nil
	}
	return s.node.ReadAuth(ctx)
}

// users returns the users of the newest view. They outlast the loss of the state.
func (a *api) users() *auth.State {
	if users := a.node.Users(); users != nil {
		return users
	}
	return auth.New()
}

// tokenKeys returns the keys with which a member signs, as far as this one knows.
func tokenKeys(n node) func(member uint64) []ed25519.PublicKey {
	return func(member uint64) []ed25519.PublicKey {
		if v := n.View(); v != nil {
			return v.TokenKeys(member)
		}
		return nil
	}
}

// tellKey makes sure that the other members know with what this one signs.
func (a *api) tellKey(ctx context.Context) error {
	key := a.tokens.PublicKey()
	if key == nil {
		return nil
	}
	if slices.ContainsFunc(tokenKeys(a.node)(a.memberID), func(known ed25519.PublicKey) bool { return known.Equal(key) }) {
		return nil
	}
	return a.node.ProposeOwn(ctx, apply.TokenKeyRequest(key))
}

// publishTokenKey calls tellKey as soon as authentication is enabled, so that the first login on this member need not wait for a write.
// If that fails, the first login tries again.
//
// The cluster keeps only a member's last two keys. So a member that has keys from earlier runs first waits for ttl, until the tokens
// that it signed with them have expired.
func (a *api) publishTokenKey(ctx context.Context, ttl time.Duration) {
	expiry, expired := time.After(ttl), false
	for {
		changed := a.node.UsersChange()
		v := a.node.View()
		if v != nil && v.Auth.Enabled && (expired || len(v.TokenKeys(a.memberID)) == 0) && a.tellKey(ctx) == nil {
			return
		}
		select {
		case <-changed:
		case <-expiry:
			expired = true
		case <-ctx.Done():
			return
		}
	}
}

func (s *authServer) AuthStatus(ctx context.Context, _ *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	v, err := s.node.Read(ctx)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	return &pb.AuthStatusResponse{Header: s.header.Fill(nil), Enabled: v.Auth.Enabled, AuthRevision: v.Auth.Revision}, nil
}

// change makes a change of users or roles, and returns the header of the answer.
func (s *authServer) change(ctx context.Context, r *pb.InternalRaftRequest) (*pb.ResponseHeader, error) {
	if _, err := s.propose(ctx, r, nil); err != nil {
		return nil, rpc.ToStatus(err)
	}
	return s.header.Fill(nil), nil
}

func (s *authServer) AuthEnable(ctx context.Context, r *pb.AuthEnableRequest) (*pb.AuthEnableResponse, error) {
	h, err := s.change(ctx, &pb.InternalRaftRequest{AuthEnable: r})
	return &pb.AuthEnableResponse{Header: h}, err
}

func (s *authServer) AuthDisable(ctx context.Context, r *pb.AuthDisableRequest) (*pb.AuthDisableResponse, error) {
	if v, err := s.node.Read(ctx); err != nil || !v.Auth.Enabled { // a cluster that never had users needs no command for it
		return &pb.AuthDisableResponse{Header: s.header.Fill(nil)}, rpc.ToStatus(err)
	}
	h, err := s.change(ctx, &pb.InternalRaftRequest{AuthDisable: r})
	return &pb.AuthDisableResponse{Header: h}, err
}

func (s *authServer) UserAdd(ctx context.Context, r *pb.AuthUserAddRequest) (*pb.AuthUserAddResponse, error) {
	add := &pb.AuthUserAddRequest{Name: r.GetName(), Options: r.GetOptions(), HashedPassword: r.GetHashedPassword()}
	if !r.GetOptions().GetNoPassword() {
		var err error
		if add.HashedPassword, err = s.hash(ctx, nil, r.GetPassword(), r.GetHashedPassword()); err != nil {
			return nil, err
		}
	}
	h, err := s.change(ctx, &pb.InternalRaftRequest{AuthUserAdd: add})
	return &pb.AuthUserAddResponse{Header: h}, err
}

func (s *authServer) UserChangePassword(
	ctx context.Context, r *pb.AuthUserChangePasswordRequest,
) (*pb.AuthUserChangePasswordResponse, error) {
	hashed, err := s.hash(ctx, s.users().User(r.GetName()), r.GetPassword(), r.GetHashedPassword())
	if err != nil {
		return nil, err
	}
	h, err := s.change(ctx, &pb.InternalRaftRequest{
		AuthUserChangePassword: &pb.AuthUserChangePasswordRequest{Name: r.GetName(), HashedPassword: hashed},
	})
	if u := s.users().User(r.GetName()); err == nil && u != nil && u.NoPassword { // the call succeeds, as in etcd
		const warning = "the password was not stored, because the user was created with --no-password: delete the user and add it again"
		s.logger.Warn(warning, "user", r.GetName())
		apiext.SendWarnings(ctx, []string{warning})
	}
	return &pb.AuthUserChangePasswordResponse{Header: h}, err
}

// hash returns what the state has of a password. A client may send that itself.
func (s *authServer) hash(ctx context.Context, current *auth.User, password, hashed string) (string, error) {
	if hashed != "" {
		return hashed, nil
	}
	hashed, err := s.logins.Rehash(ctx, current, password)
	if errors.Is(err, login.ErrBusy) {
		err = errLoginsWait
	}
	return hashed, rpc.ToStatus(err)
}

func (s *authServer) UserDelete(ctx context.Context, r *pb.AuthUserDeleteRequest) (*pb.AuthUserDeleteResponse, error) {
	h, err := s.change(ctx, &pb.InternalRaftRequest{AuthUserDelete: r})
	return &pb.AuthUserDeleteResponse{Header: h}, err
}

func (s *authServer) UserGrantRole(ctx context.Context, r *pb.AuthUserGrantRoleRequest) (*pb.AuthUserGrantRoleResponse, error) {
	h, err := s.change(ctx, &pb.InternalRaftRequest{AuthUserGrantRole: r})
	return &pb.AuthUserGrantRoleResponse{Header: h}, err
}

func (s *authServer) UserRevokeRole(ctx context.Context, r *pb.AuthUserRevokeRoleRequest) (*pb.AuthUserRevokeRoleResponse, error) {
	h, err := s.change(ctx, &pb.InternalRaftRequest{AuthUserRevokeRole: r})
	return &pb.AuthUserRevokeRoleResponse{Header: h}, err
}

func (s *authServer) RoleAdd(ctx context.Context, r *pb.AuthRoleAddRequest) (*pb.AuthRoleAddResponse, error) {
	h, err := s.change(ctx, &pb.InternalRaftRequest{AuthRoleAdd: r})
	return &pb.AuthRoleAddResponse{Header: h}, err
}

func (s *authServer) RoleDelete(ctx context.Context, r *pb.AuthRoleDeleteRequest) (*pb.AuthRoleDeleteResponse, error) {
	h, err := s.change(ctx, &pb.InternalRaftRequest{AuthRoleDelete: r})
	return &pb.AuthRoleDeleteResponse{Header: h}, err
}

func (s *authServer) RoleGrantPermission(
	ctx context.Context, r *pb.AuthRoleGrantPermissionRequest,
) (*pb.AuthRoleGrantPermissionResponse, error) {
	h, err := s.change(ctx, &pb.InternalRaftRequest{AuthRoleGrantPermission: r})
	return &pb.AuthRoleGrantPermissionResponse{Header: h}, err
}

func (s *authServer) RoleRevokePermission(
	ctx context.Context, r *pb.AuthRoleRevokePermissionRequest,
) (*pb.AuthRoleRevokePermissionResponse, error) {
	h, err := s.change(ctx, &pb.InternalRaftRequest{AuthRoleRevokePermission: r})
	return &pb.AuthRoleRevokePermissionResponse{Header: h}, err
}

func (s *authServer) UserList(ctx context.Context, _ *pb.AuthUserListRequest) (*pb.AuthUserListResponse, error) {
	v, err := s.view(ctx, false)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	return &pb.AuthUserListResponse{Header: s.header.Fill(nil), Users: v.Auth.Users()}, nil
}

func (s *authServer) RoleList(ctx context.Context, _ *pb.AuthRoleListRequest) (*pb.AuthRoleListResponse, error) {
	v, err := s.view(ctx, false)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	return &pb.AuthRoleListResponse{Header: s.header.Fill(nil), Roles: v.Auth.Roles()}, nil
}

func (s *authServer) UserGet(ctx context.Context, r *pb.AuthUserGetRequest) (*pb.AuthUserGetResponse, error) {
	v, err := s.view(ctx, false)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	u := v.Auth.User(r.GetName())
	if u == nil {
		return nil, rpctypes.ErrGRPCUserNotFound
	}
	return &pb.AuthUserGetResponse{Header: s.header.Fill(nil), Roles: u.Roles}, nil
}

func (s *authServer) RoleGet(ctx context.Context, r *pb.AuthRoleGetRequest) (*pb.AuthRoleGetResponse, error) {
	v, err := s.view(ctx, false)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	role := v.Auth.Role(r.GetRole())
	if role == nil {
		return nil, rpctypes.ErrGRPCRoleNotFound
	}
	return &pb.AuthRoleGetResponse{Header: s.header.Fill(nil), Perm: role.Permissions()}, nil
}
