package auth

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestModel leads a State and a model through the same random requests. After each one they must agree on its error, on all users and
// roles, and on what random users may do. The rows of all changes must load as the same State, and no State may ever change.
//
// The model is ours. Whether etcd agrees is a question for test/e2e/differential.
func TestModel(t *testing.T) {
	seen := map[error]bool{}
	testkit.RunSeeds(t, 30, func(t *testing.T, rng *rand.Rand) {
		g := generator{rng}
		f := newFile(t)
		s, m := New(), newModel()
		type past struct {
			*State
			text string
		}
		var all []past
		for range 400 {
			request := g.request(s)
			before := s
			c, err := do(s, request)
			if want := m.do(request); err != want {
				t.Fatalf("%T %v: %v, the model has %v", request, request, err, want)
			}
			seen[err] = true
			if err == nil {
				s = c.State
				f.write(c.Rows...)
			}
			if (s == before) != (len(c.Rows) == 0) {
				t.Fatalf("%T %v: %d rows, changed: %t", request, request, len(c.Rows), s != before)
			}
			if got, want := describe(s), m.describe(); got != want {
				t.Fatalf("%T %v led to\n%s\nthe model has\n%s", request, request, got, want)
			}
			all = append(all, past{s, describe(s)})
			for range 5 {
				compareDecisions(t, s, m, g.pick(names), g.needs())
			}
			if rng.IntN(20) == 0 {
				loaded, err := f.load(s.Summary())
				if err != nil {
					t.Fatal(err)
				}
				if got, want := describe(loaded), describe(s); got != want {
					t.Fatalf("loaded\n%s\ninstead of\n%s", got, want)
				}
				s = loaded
			}
		}
		for i, p := range all {
			if now := describe(p.State); now != p.text {
				t.Fatalf("the state after request %d has changed from\n%s\nto\n%s", i, p.text, now)
			}
		}
	})
	for _, e := range wireErrors {
		if !testkit.Replaying() && !seen[e.ours] {
			t.Errorf("no request was answered with %q", e.ours)
		}
	}
}

// TestRanges asks a lot about the ranges of one user, whose roles have many permissions.
func TestRanges(t *testing.T) {
	together, refused := 0, 0
	testkit.RunSeeds(t, 300, func(t *testing.T, rng *rand.Rand) {
		g := generator{rng}
		s, m := New(), newModel()
		send := func(request proto.Message) {
			if c, err := do(s, request); err == nil {
				s = c.State
			}
			_ = m.do(request) // TestModel compares the errors
		}
		for _, r := range enabled(addUser("ann", "")) {
			send(r)
		}
		roles := []string{"r1", "r2", "r3", "r4"}[:1+rng.IntN(4)]
		for _, role := range roles {
			send(addRole(role))
			send(grantRole("ann", role))
			for range rng.IntN(8) {
				send(g.grant(role))
			}
		}
		for range 100 {
			needs := Needs{Read: []Range{{g.place(), g.place()}}}
			if !compareDecisions(t, s, m, "ann", needs) {
				refused++
			} else if !slices.ContainsFunc(roles, func(role string) bool { return covered(needs.Read[0], [][]span{s.Role(role).read}) }) {
				together++
			}
		}
	})
	if !testkit.Replaying() && (together < 100 || refused < 1000) {
		t.Errorf("%d ranges allowed by several roles together, %d refused", together, refused)
	}
}

func compareDecisions(t *testing.T, s *State, m *model, user string, needs Needs) bool {
	t.Helper()
	got, want := s.Allows(user, needs), m.allows(user, needs)
	if got != want {
		t.Fatalf("%q, %q: %t, the model has %t in\n%s", user, []any{needs.Read, needs.Write, needs.Root}, got, want, m.describe())
	}
	return got
}

// model is a store in the simplest way.
type model struct {
	on                 bool
	revision, disabled uint64
	users              map[string]*modelUser
	roles              map[string]map[keys]authpb.Permission_Type
}

type modelUser struct {
	hash        string
	noPassword  bool
	credentials uint64
	roles       map[string]bool
}

// keys are named as in a permission.
type keys struct{ key, end string }

func newModel() *model {
	return &model{revision: 1, users: map[string]*modelUser{}, roles: map[string]map[keys]authpb.Permission_Type{}}
}

// do carries out a request. It raises the revision for all that succeed, and takes that back for those that change nothing.
func (m *model) do(request proto.Message) error {
	m.revision++
	changed, err := m.try(request)
	if !changed {
		m.revision--
	}
	return err
}

func (m *model) try(request proto.Message) (changed bool, err error) {
	switch r := request.(type) {
	case *pb.AuthEnableRequest:
		switch u := m.users["root"]; {
		case m.on:
		case u == nil:
			return false, ErrRootUserNotExist
		case !u.roles["root"]:
			return false, ErrRootRoleNotExist
		default:
			m.on = true
		}
		return false, nil // etcd does not count this
	case *pb.AuthDisableRequest:
		if !m.on {
			return false, nil
		}
		m.on, m.disabled = false, m.revision
	case *pb.AuthUserAddRequest:
		if r.Name == "" {
			return false, ErrUserEmpty
		}
		if m.users[r.Name] != nil {
			return false, ErrUserAlreadyExist
		}
		u := &modelUser{roles: map[string]bool{}, noPassword: r.Options != nil && r.Options.NoPassword}
		if !m.setPassword(u, r.HashedPassword) {
			return false, ErrInvalidAuthMgmt
		}
		m.users[r.Name] = u
	case *pb.AuthUserChangePasswordRequest:
		u := m.users[r.Name]
		if u == nil {
			return false, ErrUserNotFound
		}
		if !m.setPassword(u, r.HashedPassword) {
			return false, ErrInvalidAuthMgmt
		}
	case *pb.AuthUserDeleteRequest:
		if m.on && r.Name == "root" {
			return false, ErrInvalidAuthMgmt
		}
		if m.users[r.Name] == nil {
			return false, ErrUserNotFound
		}
		delete(m.users, r.Name)
	case *pb.AuthUserGrantRoleRequest:
		u := m.users[r.User]
		if u == nil {
			return false, ErrUserNotFound
		}
		if m.roles[r.Role] == nil && r.Role != "root" {
			return false, ErrRoleNotFound
		}
		if u.roles[r.Role] {
			return false, nil
		}
		u.roles[r.Role] = true
	case *pb.AuthUserRevokeRoleRequest:
		if m.on && r.Name == "root" && r.Role == "root" {
			return false, ErrInvalidAuthMgmt
		}
		u := m.users[r.Name]
		if u == nil {
			return false, ErrUserNotFound
		}
		if !u.roles[r.Role] {
			return false, ErrRoleNotGranted
		}
		delete(u.roles, r.Role)
	case *pb.AuthRoleAddRequest:
		if r.Name == "" {
			return false, ErrRoleEmpty
		}
		if m.roles[r.Name] != nil {
			return false, ErrRoleAlreadyExist
		}
		m.roles[r.Name] = map[keys]authpb.Permission_Type{}
	case *pb.AuthRoleDeleteRequest:
		if m.on && r.Role == "root" {
			return false, ErrInvalidAuthMgmt
		}
		if m.roles[r.Role] == nil {
			return false, ErrRoleNotFound
		}
		delete(m.roles, r.Role)
		for _, u := range m.users {
			delete(u.roles, r.Role)
		}
	case *pb.AuthRoleGrantPermissionRequest:
		if r.Perm == nil {
			return false, ErrPermissionNotGiven
		}
		k := keys{string(r.Perm.Key), string(r.Perm.RangeEnd)}
		if k.key == "" || k.end != "" && k.end != "\x00" && k.end <= k.key {
			return false, ErrInvalidAuthMgmt
		}
		if m.roles[r.Name] == nil {
			return false, ErrRoleNotFound
		}
		m.roles[r.Name][k] = r.Perm.PermType
	case *pb.AuthRoleRevokePermissionRequest:
		if m.roles[r.Role] == nil {
			return false, ErrRoleNotFound
		}
		k := keys{string(r.Key), string(r.RangeEnd)}
		if _, ok := m.roles[r.Role][k]; !ok {
			return false, ErrPermissionNotGranted
		}
		delete(m.roles[r.Role], k)
	}
	return true, nil
}

func (m *model) setPassword(u *modelUser, hashed string) bool {
	if !u.noPassword {
		hash, err := base64.StdEncoding.DecodeString(hashed)
		if err != nil {
			return false
		}
		u.hash = string(hash)
	}
	u.credentials = m.revision
	return true
}

// allows decides key by key.
func (m *model) allows(user string, n Needs) bool {
	u := m.users[user]
	if !m.on || u != nil && u.roles["root"] {
		return true
	}
	return !n.Root && m.mayTouchAll(u, authpb.Permission_READ, n.Read) && m.mayTouchAll(u, authpb.Permission_WRITE, n.Write)
}

func (m *model) mayTouchAll(u *modelUser, kind authpb.Permission_Type, ranges []Range) bool {
	for _, r := range ranges {
		for _, key := range m.pieces(r) {
			if u == nil || !m.mayTouch(u, kind, key) {
				return false
			}
		}
	}
	return true
}

// pieces cuts a requested range wherever a permission may begin or end, and returns the first key of each piece.
func (m *model) pieces(r Range) []string {
	first := max(string(r.Key), "\x00") // no key is empty
	list := []string{first}
	if len(r.End) == 0 {
		return list
	}
	for _, permissions := range m.roles {
		for k := range permissions {
			for _, cut := range []string{k.key, k.key + "\x00", k.end} {
				if cut > first && (string(r.End) == "\x00" || cut < string(r.End)) {
					list = append(list, cut)
				}
			}
		}
	}
	return list
}

func (m *model) mayTouch(u *modelUser, kind authpb.Permission_Type, key string) bool {
	for role := range u.roles {
		for k, granted := range m.roles[role] {
			if granted != kind && granted != authpb.Permission_READWRITE {
				continue
			}
			if key == k.key || k.end != "" && key > k.key && (key < k.end || k.end == "\x00") {
				return true
			}
		}
	}
	return false
}

func (m *model) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "on %t, revision %d, disabled %d\n", m.on, m.revision, m.disabled)
	for _, name := range slices.Sorted(maps.Keys(m.users)) {
		u := m.users[name]
		fmt.Fprintf(&b, "user %s: %q %t %d %q\n", name, u.hash, u.noPassword, u.credentials, slices.Sorted(maps.Keys(u.roles)))
	}
	for _, name := range slices.Sorted(maps.Keys(m.roles)) {
		permissions := m.roles[name]
		if name == "root" {
			permissions = map[keys]authpb.Permission_Type{{"", "\x00"}: authpb.Permission_READWRITE}
		}
		fmt.Fprintf(&b, "role %s:", name)
		for _, k := range slices.SortedFunc(maps.Keys(permissions), func(a, b keys) int {
			return cmp.Or(strings.Compare(a.key, b.key), strings.Compare(a.end, b.end))
		}) {
			fmt.Fprintf(&b, " %v %q %q", permissions[k], k.key, k.end)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// generator makes requests that often concern the same few users, roles and keys.
type generator struct{ *rand.Rand }

var (
	names     = []string{"root", "ann", "ben", "cy", ""}
	roleNames = []string{"root", "r1", "r2", "r3", "r4", ""}
	places    = []string{"", "\x00", "\x00\x00", "a", "a\x00", "a\x00\x00", "aa", "b", "c", "d", "e", "f", "\xff", "\xff\xff"}
)

func (g generator) pick(list []string) string { return list[g.IntN(len(list))] }

func (g generator) place() []byte { return []byte(g.pick(places)) }

func (g generator) request(s *State) proto.Message {
	user, role := g.pick(names), g.pick(roleNames)
	hashed := g.pick([]string{"aGFzaA==", "b3RoZXI=", "", "no base64"})
	switch n := g.IntN(100); {
	case n < 6:
		return &pb.AuthEnableRequest{}
	case n < 7:
		return &pb.AuthDisableRequest{}
	case n < 17:
		r := &pb.AuthUserAddRequest{Name: user, HashedPassword: hashed, Password: "never read"}
		if n%2 == 0 {
			r.Options = &authpb.UserAddOptions{NoPassword: n%4 == 0}
		}
		return r
	case n < 21:
		return &pb.AuthUserChangePasswordRequest{Name: user, HashedPassword: hashed}
	case n < 23:
		return &pb.AuthUserDeleteRequest{Name: user}
	case n < 43:
		return grantRole(user, role)
	case n < 49:
		return revokeRole(user, role)
	case n < 59:
		return addRole(role)
	case n < 61:
		return &pb.AuthRoleDeleteRequest{Role: role}
	case n < 62:
		return &pb.AuthRoleGrantPermissionRequest{Name: role}
	case n < 92:
		return g.grant(role)
	}
	if r := s.Role(role); r != nil && len(r.permissions) > 0 {
		p := r.permissions[g.IntN(len(r.permissions))]
		return revoke(role, string(p.key), g.pick([]string{string(p.end), "c"}))
	}
	return revoke(role, g.pick(places), g.pick(places))
}

func (g generator) grant(role string) proto.Message {
	return grant(role, authpb.Permission_Type(g.IntN(3)), g.pick(places), g.pick(places))
}

func (g generator) needs() Needs {
	return Needs{Read: g.ranges(), Write: g.ranges(), Root: g.IntN(10) == 0}
}

func (g generator) ranges() (list []Range) {
	for range g.IntN(3) {
		list = append(list, Range{g.place(), g.place()})
	}
	return list
}
