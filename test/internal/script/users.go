package script

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// userRequests has the verbs of the requests about users and roles, and the fields that follow them, one word each.
var userRequests = []struct {
	verb    string
	request proto.Message
	fields  string
}{
	{"auth_on", &pb.AuthEnableRequest{}, ""},
	{"auth_off", &pb.AuthDisableRequest{}, ""},
	{"auth_status", &pb.AuthStatusRequest{}, ""},
	{"login", &pb.AuthenticateRequest{}, "name password"},
	{"token", &pb.AuthenticateResponse{}, "token"},
	{"user_add", &pb.AuthUserAddRequest{}, "name password options.no_password"},
	{"user_delete", &pb.AuthUserDeleteRequest{}, "name"},
	{"user_password", &pb.AuthUserChangePasswordRequest{}, "name password"},
	{"user_get", &pb.AuthUserGetRequest{}, "name"},
	{"user_list", &pb.AuthUserListRequest{}, ""},
	{"user_grant", &pb.AuthUserGrantRoleRequest{}, "user role"},
	{"user_revoke", &pb.AuthUserRevokeRoleRequest{}, "name role"},
	{"role_add", &pb.AuthRoleAddRequest{}, "name"},
	{"role_delete", &pb.AuthRoleDeleteRequest{}, "role"},
	{"role_get", &pb.AuthRoleGetRequest{}, "role"},
	{"role_list", &pb.AuthRoleListRequest{}, ""},
	{"role_grant", &pb.AuthRoleGrantPermissionRequest{}, "name perm.permType perm.key perm.range_end"},
	{"role_revoke", &pb.AuthRoleRevokePermissionRequest{}, "role key range_end"},
}

// sendUsers sends a request about users and roles.
func (n Node) sendUsers(ctx context.Context, request any) (Response, error) {
	switch r := request.(type) {
	case *pb.AuthEnableRequest:
		return n.Auth.AuthEnable(ctx, r)
	case *pb.AuthDisableRequest:
		return n.Auth.AuthDisable(ctx, r)
	case *pb.AuthStatusRequest:
		return n.Auth.AuthStatus(ctx, r)
	case *pb.AuthenticateRequest:
		return n.Auth.Authenticate(ctx, r)
	case *pb.AuthUserAddRequest:
		return n.Auth.UserAdd(ctx, r)
	case *pb.AuthUserDeleteRequest:
		return n.Auth.UserDelete(ctx, r)
	case *pb.AuthUserChangePasswordRequest:
		return n.Auth.UserChangePassword(ctx, r)
	case *pb.AuthUserGetRequest:
		return n.Auth.UserGet(ctx, r)
	case *pb.AuthUserListRequest:
		return n.Auth.UserList(ctx, r)
	case *pb.AuthUserGrantRoleRequest:
		return n.Auth.UserGrantRole(ctx, r)
	case *pb.AuthUserRevokeRoleRequest:
		return n.Auth.UserRevokeRole(ctx, r)
	case *pb.AuthRoleAddRequest:
		return n.Auth.RoleAdd(ctx, r)
	case *pb.AuthRoleDeleteRequest:
		return n.Auth.RoleDelete(ctx, r)
	case *pb.AuthRoleGetRequest:
		return n.Auth.RoleGet(ctx, r)
	case *pb.AuthRoleListRequest:
		return n.Auth.RoleList(ctx, r)
	case *pb.AuthRoleGrantPermissionRequest:
		return n.Auth.RoleGrantPermission(ctx, r)
	case *pb.AuthRoleRevokePermissionRequest:
		return n.Auth.RoleRevokePermission(ctx, r)
	default:
		return nil, fmt.Errorf("a node cannot be sent a %T", request)
	}
}

// parseUsers reads a request about users and roles. It returns nil if the verb is of another one.
func parseUsers(verb string, words [][]byte) (proto.Message, error) {
	for _, u := range userRequests {
		if u.verb != verb {
			continue
		}
		request := proto.Clone(u.request)
		fields := strings.Fields(u.fields)
		if len(words) > len(fields) {
			return nil, fmt.Errorf("%s takes %q, and nothing else", verb, fields)
		}
		for i, word := range words {
			if err := setField(request.ProtoReflect(), fields[i], string(word)); err != nil {
				return nil, err
			}
		}
		return request, nil
	}
	return nil, nil
}

// setField sets a field, or with a dot one of a message in it.
func setField(m protoreflect.Message, path, word string) error {
	name, inner, nested := strings.Cut(path, ".")
	field := m.Descriptor().Fields().ByName(protoreflect.Name(name))
	if nested {
		return setField(m.Mutable(field).Message(), inner, word)
	}
	switch field.Kind() {
	case protoreflect.EnumKind:
		number, err := strconv.ParseInt(word, 10, 32)
		if value := field.Enum().Values().ByName(protoreflect.Name(strings.ToUpper(word))); value != nil {
			number, err = int64(value.Number()), nil
		}
		m.Set(field, protoreflect.ValueOfEnum(protoreflect.EnumNumber(number)))
		return err
	case protoreflect.BoolKind:
		if word != name {
			return fmt.Errorf("want %s or nothing, not %q", name, word)
		}
		m.Set(field, protoreflect.ValueOfBool(true))
	case protoreflect.BytesKind:
		m.Set(field, protoreflect.ValueOfBytes([]byte(word)))
	default:
		m.Set(field, protoreflect.ValueOfString(word))
	}
	return nil
}

// users writes a request about users and roles. It reports whether it is one.
func (p printer) users(request any) bool {
	m, ok := request.(proto.Message)
	if !ok {
		return false
	}
	for _, u := range userRequests {
		if u.request.ProtoReflect().Descriptor() != m.ProtoReflect().Descriptor() {
			continue
		}
		words := []string{u.verb}
		for path := range strings.FieldsSeq(u.fields) {
			words = append(words, bare([]byte(fieldWord(m.ProtoReflect(), path))))
		}
		for words[len(words)-1] == `""` { // nothing is what a missing word says
			words = slices.Delete(words, len(words)-1, len(words))
		}
		p.WriteString(strings.Join(words, " "))
		return true
	}
	return false
}

// fieldWord is the opposite of setField.
func fieldWord(m protoreflect.Message, path string) string {
	name, inner, nested := strings.Cut(path, ".")
	field := m.Descriptor().Fields().ByName(protoreflect.Name(name))
	value := m.Get(field)
	switch {
	case nested && !m.Has(field):
		return ""
	case nested:
		return fieldWord(value.Message(), inner)
	case field.Kind() == protoreflect.EnumKind:
		if known := field.Enum().Values().ByNumber(value.Enum()); known != nil {
			return strings.ToLower(string(known.Name()))
		}
		return strconv.Itoa(int(value.Enum()))
	case field.Kind() == protoreflect.BoolKind:
		if value.Bool() {
			return name
		}
		return ""
	case field.Kind() == protoreflect.BytesKind:
		return string(value.Bytes())
	default:
		return value.String()
	}
}

// formatUsers prints an answer about users and roles. It returns nothing for another one.
func formatUsers(response any) string {
	switch r := response.(type) {
	case *pb.AuthStatusResponse:
		return fmt.Sprintf(" enabled=%v auth_revision=%d\n", r.Enabled, r.AuthRevision)
	case *pb.AuthUserGetResponse:
		return fmt.Sprintf(" roles=%q\n", r.Roles)
	case *pb.AuthUserListResponse:
		return fmt.Sprintf(" users=%q\n", r.Users)
	case *pb.AuthRoleListResponse:
		return fmt.Sprintf(" roles=%q\n", r.Roles)
	case *pb.AuthRoleGetResponse:
		var b strings.Builder
		b.WriteByte('\n')
		for _, p := range r.Perm {
			fmt.Fprintf(&b, "  %s %s %s\n", strings.ToLower(p.PermType.String()), quote(p.Key), quote(p.RangeEnd))
		}
		return b.String()
	case *pb.AuthenticateResponse, *pb.AuthEnableResponse, *pb.AuthDisableResponse, *pb.AuthUserAddResponse, *pb.AuthUserDeleteResponse,
		*pb.AuthUserChangePasswordResponse, *pb.AuthUserGrantRoleResponse, *pb.AuthUserRevokeRoleResponse, *pb.AuthRoleAddResponse,
		*pb.AuthRoleDeleteResponse, *pb.AuthRoleGrantPermissionResponse, *pb.AuthRoleRevokePermissionResponse:
		return "\n"
	}
	return ""
}
