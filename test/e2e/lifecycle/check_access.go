package lifecycle

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// checkUsers compares what a member says about users, roles and authentication with the model.
func (r *run) checkUsers(m *machine) {
	want := map[string]string{"authentication": fmt.Sprint(r.model.auth)}
	for name, u := range r.model.users {
		want["user "+name] = u.role
	}
	for name, p := range r.model.roles {
		want["role "+name] = fmt.Sprintf("%s %s/", p, name)
	}
	var got map[string]string
	r.eventually(Users, m.name+" lists its users and roles", func(ctx context.Context) (err error) {
		got, err = listUsers(ctx, m.admin)
		return err
	})
	if diff := cmp.Diff(want, got); diff != "" {
		r.failf(Users, "the users of %s differ (-model +member):\n%s", m, diff)
	}
}

func listUsers(ctx context.Context, c *connection) (map[string]string, error) {
	auth, err := c.AuthStatus(ctx, &pb.AuthStatusRequest{})
	if err != nil {
		return nil, err
	}
	list := map[string]string{"authentication": fmt.Sprint(auth.Enabled)}
	users, err := c.UserList(ctx, &pb.AuthUserListRequest{})
	if err != nil {
		return nil, err
	}
	for _, name := range users.Users {
		u, err := c.UserGet(ctx, &pb.AuthUserGetRequest{Name: name})
		if err != nil {
			return nil, err
		}
		list["user "+name] = strings.Join(u.Roles, ",")
	}
	roles, err := c.RoleList(ctx, &pb.AuthRoleListRequest{})
	if err != nil {
		return nil, err
	}
	for _, name := range without(roles.Roles, rootUser) {
		role, err := c.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: name})
		if err != nil {
			return nil, err
		}
		list["role "+name] = ""
		for _, p := range role.Perm {
			list["role "+name] += fmt.Sprintf("%s %s", strings.ToLower(p.PermType.String()), p.Key)
		}
	}
	return list, nil
}

// checkAccess tries every password and every client certificate that was ever issued, and none at all.
func (r *run) checkAccess(m *machine) {
	var guest *tls.Config
	if r.model.tls {
		r.checkRejected(m, "a client without TLS", nil)
		r.checkRejected(m, "a client without a certificate", r.pki.config())
		for _, name := range sortedKeys(r.model.certificates) {
			issued := r.pki.issued[name][:r.model.certificates[name]]
			for i, old := range issued[:len(issued)-1] {
				r.checkRejected(m, fmt.Sprintf("the withdrawn certificate %d of %s", i+1, name), r.pki.config(old))
			}
			c := r.connectWith(m, r.pki.config(issued[len(issued)-1]))
			r.checkPermissions(m, c, "the certificate of "+name, name, "")
			c.Close()
		}
		guest = r.pki.configOf(operatorName) // which is no user
	}
	c := r.connectWith(m, guest)
	defer c.Close()
	r.checkPermissions(m, c, "an anonymous client", "", "")
	if !r.model.auth {
		return
	}
	for _, l := range r.model.logins {
		who, token := fmt.Sprintf("user %s with password %s", l.user, l.password), ""
		r.eventually(Access, m.name+" responds to the login of "+who, func(ctx context.Context) error {
			response, err := c.Authenticate(ctx, &pb.AuthenticateRequest{Name: l.user, Password: l.password})
			if token = response.GetToken(); isAny(err, rpctypes.ErrAuthFailed) {
				return nil
			}
			return err
		})
		if accepted := token != ""; accepted != r.model.accepts(l) {
			r.failf(Access, "login of %s on %s: accepted is %t, want %t", who, m, accepted, !accepted)
		}
		if token != "" {
			r.checkPermissions(m, c, who, l.user, token)
		}
	}
}

func (r *run) connectWith(m *machine, config *tls.Config) *connection {
	var c credentials
	c.tls.Store(config)
	return r.connect(m, &c)
}

// checkPermissions reads and writes below the prefix of each application. The write deletes a key that does not exist.
func (r *run) checkPermissions(m *machine, c *connection, who, name, token string) {
	allowed := func(request func(context.Context) error) (ok bool) {
		r.eventually(Access, m.name+" responds to "+who, func(ctx context.Context) error {
			err := request(withToken(ctx, token))
			if ok = err == nil; isAny(err, rpctypes.ErrPermissionDenied, rpctypes.ErrUserEmpty) {
				return nil
			}
			return err
		})
		return ok
	}
	for _, application := range applications {
		key := []byte(application + "/absent")
		reads := allowed(func(ctx context.Context) error {
			_, err := c.Range(ctx, &pb.RangeRequest{Key: key})
			return err
		})
		writes := allowed(func(ctx context.Context) error {
			_, err := c.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: key})
			return err
		})
		if want := r.model.access(name, application); reads != (want != noAccess) || writes != (want == readWrite) {
			r.failf(Access, "on %s, %s may read %s/: %t, and write it: %t; the model has the permission %q", m, who, application, reads, writes, want)
		}
	}
}

// checkRejected verifies that a client gets no connection. The other checks show that the member is reachable.
func (r *run) checkRejected(m *machine, who string, config *tls.Config) {
	c := r.connectWith(m, config)
	defer c.Close()
	r.eventually(Access, m.name+" rejects "+who, func(ctx context.Context) error {
		_, err := c.Range(ctx, &pb.RangeRequest{Key: []byte(probePrefix), Serializable: true})
		switch status.Code(err) {
		case codes.Unavailable:
			return nil
		case codes.DeadlineExceeded:
		default:
			r.failf(Access, "%s accepted a connection from %s (error of its request: %v)", m, who, err)
		}
		return err
	})
}
