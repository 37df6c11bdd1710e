package fakeserver

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// accounts are the users and roles. The Auth service answers from them as etcd does; no other service asks who calls.
type accounts struct {
	enabled  bool
	revision uint64
	users    map[string]user
	roles    map[string][]*authpb.Permission // sorted by key
}

type user struct {
	password   string
	noPassword bool
	roles      []string // sorted
}

func noAccounts() accounts {
	return accounts{revision: 1, users: map[string]user{}, roles: map[string][]*authpb.Permission{}}
}

// Remember returns a function that makes users, roles and alarms what they are at this moment.
func (f *Server) Remember() (again func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before, alarms := f.accounts, slices.Clone(f.alarms)
	before.users, before.roles = maps.Clone(before.users), maps.Clone(before.roles)
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.accounts, f.alarms = before, alarms
	}
}

const tokenBegin = "token of "

// caller returns the user of a call, or "" without a token.
func caller(ctx context.Context) string {
	md, _ := metadata.FromIncomingContext(ctx)
	for _, token := range md.Get(rpctypes.TokenFieldNameGRPC) {
		return strings.TrimPrefix(token, tokenBegin)
	}
	return ""
}

// manage writes a request down and answers it from the accounts, if the caller has the role root or the request is about its own.
func (f *Server) manage(ctx context.Context, method string, request proto.Message, own func(user, string) bool, answer func(*accounts) error) error {
	if err := f.record(method, request); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.accounts.enabled {
		name := caller(ctx)
		u, known := f.accounts.users[name]
		switch {
		case name == "":
			return rpctypes.ErrGRPCUserEmpty
		case !known:
			return rpctypes.ErrGRPCInvalidAuthToken
		case !slices.Contains(u.roles, "root") && (own == nil || !own(u, name)):
			return rpctypes.ErrGRPCPermissionDenied
		}
	}
	return answer(&f.accounts)
}

// change is manage for requests that change something.
func (f *Server) change(ctx context.Context, method string, request proto.Message, make func(*accounts) error) error {
	return f.manage(ctx, method, request, nil, func(a *accounts) error {
		err := make(a)
		if err == nil {
			a.revision++
		}
		return err
	})
}

// changeUser changes a user that is there.
func (f *Server) changeUser(ctx context.Context, method string, request proto.Message, name string, change func(*accounts, *user) error) error {
	return f.change(ctx, method, request, func(a *accounts) error {
		u, ok := a.users[name]
		if !ok {
			return rpctypes.ErrGRPCUserNotFound
		}
		err := change(a, &u)
		if err == nil {
			a.users[name] = u
		}
		return err
	})
}

func (f *Server) Authenticate(_ context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	if err := f.record("Authenticate", r); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	u, ok := f.accounts.users[r.GetName()]
	switch {
	case !f.accounts.enabled:
		return nil, rpctypes.ErrGRPCAuthNotEnabled
	case !ok || u.noPassword || u.password != r.GetPassword():
		return nil, rpctypes.ErrGRPCAuthFailed
	}
	return &pb.AuthenticateResponse{Header: Header(), Token: tokenBegin + r.GetName()}, nil
}

func (f *Server) AuthStatus(_ context.Context, r *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	if err := f.record("AuthStatus", r); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return &pb.AuthStatusResponse{Header: Header(), Enabled: f.accounts.enabled, AuthRevision: f.accounts.revision}, nil
}

func (f *Server) AuthEnable(ctx context.Context, r *pb.AuthEnableRequest) (*pb.AuthEnableResponse, error) {
	return &pb.AuthEnableResponse{Header: Header()}, f.manage(ctx, "AuthEnable", r, nil, func(a *accounts) error {
		switch u, ok := a.users["root"]; {
		case !ok:
			return rpctypes.ErrGRPCRootUserNotExist
		case !slices.Contains(u.roles, "root"):
			return rpctypes.ErrGRPCRootRoleNotExist
		}
		a.enabled = true
		return nil
	})
}

func (f *Server) AuthDisable(ctx context.Context, r *pb.AuthDisableRequest) (*pb.AuthDisableResponse, error) {
	return &pb.AuthDisableResponse{Header: Header()}, f.manage(ctx, "AuthDisable", r, nil, func(a *accounts) error {
		if a.enabled {
			a.enabled = false
			a.revision++
		}
		return nil
	})
}

func (f *Server) UserAdd(ctx context.Context, r *pb.AuthUserAddRequest) (*pb.AuthUserAddResponse, error) {
	return &pb.AuthUserAddResponse{Header: Header()}, f.change(ctx, "UserAdd", r, func(a *accounts) error {
		if err := checkLength(r.GetPassword()); err != nil {
			return err
		}
		if _, ok := a.users[r.GetName()]; ok {
			return rpctypes.ErrGRPCUserAlreadyExist
		}
		if r.GetName() == "" {
			return rpctypes.ErrGRPCUserEmpty
		}
		a.users[r.GetName()] = user{password: r.GetPassword(), noPassword: r.GetOptions().GetNoPassword()}
		return nil
	})
}

// checkLength refuses what bcrypt refuses.
func checkLength(password string) error {
	if len(password) > 72 {
		return status.Error(codes.Unknown, "bcrypt: password length exceeds 72 bytes")
	}
	return nil
}

func (f *Server) UserChangePassword(ctx context.Context, r *pb.AuthUserChangePasswordRequest) (*pb.AuthUserChangePasswordResponse, error) {
	return &pb.AuthUserChangePasswordResponse{Header: Header()},
		f.changeUser(ctx, "UserChangePassword", r, r.GetName(), func(_ *accounts, u *user) error {
			u.password = r.GetPassword()
			return checkLength(r.GetPassword())
		})
}

func (f *Server) UserDelete(ctx context.Context, r *pb.AuthUserDeleteRequest) (*pb.AuthUserDeleteResponse, error) {
	return &pb.AuthUserDeleteResponse{Header: Header()}, f.change(ctx, "UserDelete", r, func(a *accounts) error {
		if a.enabled && r.GetName() == "root" {
			return rpctypes.ErrGRPCInvalidAuthMgmt
		}
		if _, ok := a.users[r.GetName()]; !ok {
			return rpctypes.ErrGRPCUserNotFound
		}
		delete(a.users, r.GetName())
		return nil
	})
}

func (f *Server) UserGrantRole(ctx context.Context, r *pb.AuthUserGrantRoleRequest) (*pb.AuthUserGrantRoleResponse, error) {
	return &pb.AuthUserGrantRoleResponse{Header: Header()},
		f.changeUser(ctx, "UserGrantRole", r, r.GetUser(), func(a *accounts, u *user) error {
			if _, ok := a.roles[r.GetRole()]; !ok && r.GetRole() != "root" {
				return rpctypes.ErrGRPCRoleNotFound
			}
			u.roles = slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(u.roles), r.GetRole()))))
			return nil
		})
}

func (f *Server) UserRevokeRole(ctx context.Context, r *pb.AuthUserRevokeRoleRequest) (*pb.AuthUserRevokeRoleResponse, error) {
	return &pb.AuthUserRevokeRoleResponse{Header: Header()},
		f.changeUser(ctx, "UserRevokeRole", r, r.GetName(), func(a *accounts, u *user) error {
			if a.enabled && r.GetName() == "root" && r.GetRole() == "root" {
				return rpctypes.ErrGRPCInvalidAuthMgmt
			}
			if !slices.Contains(u.roles, r.GetRole()) {
				return rpctypes.ErrGRPCRoleNotGranted
			}
			u.roles = without(u.roles, r.GetRole())
			return nil
		})
}

func without(roles []string, role string) []string {
	return slices.DeleteFunc(slices.Clone(roles), func(r string) bool { return r == role })
}

func (f *Server) UserGet(ctx context.Context, r *pb.AuthUserGetRequest) (*pb.AuthUserGetResponse, error) {
	answer := &pb.AuthUserGetResponse{Header: Header()}
	return answer, f.manage(ctx, "UserGet", r, func(_ user, name string) bool { return name == r.GetName() }, func(a *accounts) error {
		u, ok := a.users[r.GetName()]
		if !ok {
			return rpctypes.ErrGRPCUserNotFound
		}
		answer.Roles = u.roles
		return nil
	})
}

func (f *Server) UserList(ctx context.Context, r *pb.AuthUserListRequest) (*pb.AuthUserListResponse, error) {
	answer := &pb.AuthUserListResponse{Header: Header()}
	return answer, f.manage(ctx, "UserList", r, nil, func(a *accounts) error {
		answer.Users = slices.Sorted(maps.Keys(a.users))
		return nil
	})
}

func (f *Server) RoleAdd(ctx context.Context, r *pb.AuthRoleAddRequest) (*pb.AuthRoleAddResponse, error) {
	return &pb.AuthRoleAddResponse{Header: Header()}, f.change(ctx, "RoleAdd", r, func(a *accounts) error {
		if _, ok := a.roles[r.GetName()]; ok {
			return rpctypes.ErrGRPCRoleAlreadyExist
		}
		if r.GetName() == "" {
			return rpctypes.ErrGRPCRoleEmpty
		}
		a.roles[r.GetName()] = nil
		return nil
	})
}

func (f *Server) RoleDelete(ctx context.Context, r *pb.AuthRoleDeleteRequest) (*pb.AuthRoleDeleteResponse, error) {
	return &pb.AuthRoleDeleteResponse{Header: Header()}, f.change(ctx, "RoleDelete", r, func(a *accounts) error {
		if a.enabled && r.GetRole() == "root" {
			return rpctypes.ErrGRPCInvalidAuthMgmt
		}
		if _, ok := a.roles[r.GetRole()]; !ok {
			return rpctypes.ErrGRPCRoleNotFound
		}
		delete(a.roles, r.GetRole())
		for name, u := range a.users {
			u.roles = without(u.roles, r.GetRole())
			a.users[name] = u
		}
		return nil
	})
}

func (f *Server) RoleGet(ctx context.Context, r *pb.AuthRoleGetRequest) (*pb.AuthRoleGetResponse, error) {
	answer := &pb.AuthRoleGetResponse{Header: Header()}
	return answer, f.manage(ctx, "RoleGet", r, func(u user, _ string) bool { return slices.Contains(u.roles, r.GetRole()) }, func(a *accounts) error {
		permissions, ok := a.roles[r.GetRole()]
		if !ok {
			return rpctypes.ErrGRPCRoleNotFound
		}
		if answer.Perm = permissions; r.GetRole() == "root" {
			answer.Perm = []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: []byte{0}}}
		}
		return nil
	})
}

func (f *Server) RoleList(ctx context.Context, r *pb.AuthRoleListRequest) (*pb.AuthRoleListResponse, error) {
	answer := &pb.AuthRoleListResponse{Header: Header()}
	return answer, f.manage(ctx, "RoleList", r, nil, func(a *accounts) error {
		answer.Roles = slices.Sorted(maps.Keys(a.roles))
		return nil
	})
}

func (f *Server) RoleGrantPermission(ctx context.Context, r *pb.AuthRoleGrantPermissionRequest) (*pb.AuthRoleGrantPermissionResponse, error) {
	return &pb.AuthRoleGrantPermissionResponse{Header: Header()}, f.change(ctx, "RoleGrantPermission", r, func(a *accounts) error {
		key, end := r.GetPerm().GetKey(), r.GetPerm().GetRangeEnd()
		if len(key) == 0 || len(end) > 0 && !bytes.Equal(end, []byte{0}) && bytes.Compare(key, end) >= 0 {
			return rpctypes.ErrGRPCInvalidAuthMgmt
		}
		permissions, ok := a.roles[r.GetName()]
		if !ok {
			return rpctypes.ErrGRPCRoleNotFound
		}
		permissions = append(exceptFor(permissions, key, end), r.GetPerm())
		slices.SortStableFunc(permissions, func(x, y *authpb.Permission) int { return bytes.Compare(x.GetKey(), y.GetKey()) })
		a.roles[r.GetName()] = permissions
		return nil
	})
}

func (f *Server) RoleRevokePermission(ctx context.Context, r *pb.AuthRoleRevokePermissionRequest) (*pb.AuthRoleRevokePermissionResponse, error) {
	return &pb.AuthRoleRevokePermissionResponse{Header: Header()}, f.change(ctx, "RoleRevokePermission", r, func(a *accounts) error {
		permissions, ok := a.roles[r.GetRole()]
		if !ok {
			return rpctypes.ErrGRPCRoleNotFound
		}
		left := exceptFor(permissions, r.GetKey(), r.GetRangeEnd())
		if len(left) == len(permissions) {
			return rpctypes.ErrGRPCPermissionNotGranted
		}
		a.roles[r.GetRole()] = left
		return nil
	})
}

// exceptFor returns the permissions without that for one range.
func exceptFor(permissions []*authpb.Permission, key, end []byte) []*authpb.Permission {
	return slices.DeleteFunc(slices.Clone(permissions), func(p *authpb.Permission) bool {
		return bytes.Equal(p.GetKey(), key) && bytes.Equal(p.GetRangeEnd(), end)
	})
}
