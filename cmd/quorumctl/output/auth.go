package output

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/proto"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/cli/display"
)

// AuthChange is the answer to a change of a user or a role.
type AuthChange struct {
	Text     string // in the simple format
	Response interface {
		proto.Message
		GetHeader() *pb.ResponseHeader
	}
}

// AuthChanges prints that a user or a role was changed.
type AuthChanges interface {
	AuthChanged(AuthChange) error
}

// Users prints users, and whether they have to log in.
type Users interface {
	AuthStatus(*clientv3.AuthStatusResponse) error
	User(name string, r *clientv3.AuthUserGetResponse) error
	UserList(*clientv3.AuthUserListResponse) error
}

// Roles prints roles.
type Roles interface {
	Role(name string, r *clientv3.AuthRoleGetResponse) error
	RoleList(*clientv3.AuthRoleListResponse) error
}

// NewAuthChanges returns a printer for changes of users and roles: every format except table.
func NewAuthChanges(c Config) (AuthChanges, error) {
	return pick(c, map[string]AuthChanges{"fields": fields{c}, "json": jsonFormat{c}, "protobuf": protobuf{c}, "simple": simple{c}})
}

// NewUsers returns a printer for users: every format except fields and table.
func NewUsers(c Config) (Users, error) {
	return pick(c, map[string]Users{"json": jsonFormat{c}, "protobuf": protobuf{c}, "simple": simple{c}})
}

// NewRoles returns a printer for roles: every format except table.
func NewRoles(c Config) (Roles, error) {
	return pick(c, map[string]Roles{"fields": fields{c}, "json": jsonFormat{c}, "protobuf": protobuf{c}, "simple": simple{c}})
}

func (s simple) AuthChanged(a AuthChange) error { return s.line("%s", display.Text(a.Text)) }

func (s simple) AuthStatus(r *clientv3.AuthStatusResponse) error {
	return s.line("Authentication Status: %v\nAuthRevision: %d", r.Enabled, r.AuthRevision)
}

func (s simple) User(name string, r *clientv3.AuthUserGetResponse) error {
	var roles string
	for _, role := range r.Roles {
		roles += " " + role
	}
	return s.line("User: %s\nRoles:%s", display.Text(name), display.Text(roles))
}

func (s simple) UserList(r *clientv3.AuthUserListResponse) error { return s.names(r.Users) }

func (s simple) RoleList(r *clientv3.AuthRoleListResponse) error { return s.names(r.Roles) }

func (s simple) names(names []string) error {
	for _, name := range names {
		if err := s.line("%s", display.Text(name)); err != nil {
			return err
		}
	}
	return nil
}

// Role shows what may be read, then what may be written.
func (s simple) Role(name string, r *clientv3.AuthRoleGetResponse) error {
	permissions := r.Perm
	if name == "root" && len(permissions) == 0 { // what old versions of etcd answer
		permissions = []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: []byte{0}}}
	}
	var text bytes.Buffer
	fmt.Fprintf(&text, "Role %s\n", display.Text(name))
	for _, part := range []struct {
		title string
		kind  authpb.Permission_Type
	}{{"KV Read:", authpb.Permission_READ}, {"KV Write:", authpb.Permission_WRITE}} {
		fmt.Fprintln(&text, part.title)
		for _, p := range permissions {
			if p.GetPermType() == part.kind || p.GetPermType() == authpb.Permission_READWRITE {
				fmt.Fprintf(&text, "\t%s\n", permitted(p))
			}
		}
	}
	_, err := s.c.Out.Write(text.Bytes())
	return err
}

// permitted names the keys of a permission.
func permitted(p *authpb.Permission) string {
	key, end := string(p.GetKey()), string(p.GetRangeEnd())
	if end == "" {
		return key
	}
	text := fmt.Sprintf("[%s, %s)", key, end)
	if end == "\x00" {
		text = fmt.Sprintf("[%s, <open ended>", key)
	}
	if key != "" && clientv3.GetPrefixRangeEnd(key) == end {
		text += fmt.Sprintf(" (prefix %s)", key)
	}
	return text
}

func (f fields) AuthChanged(a AuthChange) error {
	var p page
	f.header(&p, a.Response.GetHeader())
	return f.flush(&p)
}

func (f fields) Role(_ string, r *clientv3.AuthRoleGetResponse) error {
	var p page
	f.header(&p, r.Header)
	for _, permission := range r.Perm {
		p.value("PermType", " "+permission.GetPermType().String()) // etcdctl writes two spaces
		p.quoted("Key", string(permission.GetKey()))
		p.quoted("RangeEnd", string(permission.GetRangeEnd()))
	}
	return f.flush(&p)
}

func (f fields) RoleList(r *clientv3.AuthRoleListResponse) error {
	var p page
	f.header(&p, r.Header)
	p.text.WriteString(`"Roles" :`)
	for _, role := range r.Roles {
		fmt.Fprintf(&p.text, " %q", role)
	}
	p.gap()
	return f.flush(&p)
}

func (j jsonFormat) AuthChanged(a AuthChange) error                       { return j.line(a.Response) }
func (j jsonFormat) AuthStatus(r *clientv3.AuthStatusResponse) error      { return j.line(r) }
func (j jsonFormat) User(_ string, r *clientv3.AuthUserGetResponse) error { return j.line(r) }
func (j jsonFormat) UserList(r *clientv3.AuthUserListResponse) error      { return j.line(r) }
func (j jsonFormat) Role(_ string, r *clientv3.AuthRoleGetResponse) error { return j.line(r) }
func (j jsonFormat) RoleList(r *clientv3.AuthRoleListResponse) error      { return j.line(r) }

func (p protobuf) AuthChanged(a AuthChange) error { return p.message(a.Response) }

func (p protobuf) AuthStatus(r *clientv3.AuthStatusResponse) error {
	return p.message((*pb.AuthStatusResponse)(r))
}

func (p protobuf) User(_ string, r *clientv3.AuthUserGetResponse) error {
	return p.message((*pb.AuthUserGetResponse)(r))
}

func (p protobuf) UserList(r *clientv3.AuthUserListResponse) error {
	return p.message((*pb.AuthUserListResponse)(r))
}

func (p protobuf) Role(_ string, r *clientv3.AuthRoleGetResponse) error {
	return p.message((*pb.AuthRoleGetResponse)(r))
}

func (p protobuf) RoleList(r *clientv3.AuthRoleListResponse) error {
	return p.message((*pb.AuthRoleListResponse)(r))
}
