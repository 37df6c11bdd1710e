package convert_test

import (
	"encoding/binary"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// withUsers is the snapshot of an etcd with two users. Two permissions of the role are for one range.
func withUsers(t *testing.T, on byte) fakesnapshot.Content {
	t.Helper()
	s := fakesnapshot.New()
	record := func(bucket, key string, m proto.Message) {
		b, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		s[bucket][key] = b
	}
	s["auth"]["authEnabled"] = []byte{on}
	s["auth"]["authRevision"] = binary.BigEndian.AppendUint64(nil, 9)
	record("authUsers", "root", &authpb.User{Name: []byte("root"), Password: []byte("$2a$"), Roles: []string{"root"}, Options: &authpb.UserAddOptions{}})
	record("authUsers", "ann", &authpb.User{Name: []byte("ann"), Roles: []string{"r", "gone"}, Options: &authpb.UserAddOptions{NoPassword: true}})
	record("authRoles", "r", &authpb.Role{Name: []byte("r"), KeyPermission: []*authpb.Permission{
		{PermType: authpb.Permission_READ, Key: []byte("a"), RangeEnd: []byte("c")}, {PermType: authpb.Permission_WRITE, Key: []byte("a"), RangeEnd: []byte("c")},
	}})
	return s
}

// TestUsers takes over users and roles. The new directory begins at the level that has them, so that earlier builds leave it alone.
func TestUsers(t *testing.T) {
	for _, on := range []byte{0, 1} {
		f, m := found(t, open(t, withUsers(t, on)), options(1, convert.Revisions{}))
		if f.Users != 2 || f.Roles != 1 || f.Snapshot.Users != 0 {
			t.Errorf("%+v", f)
		}
		v := m.View()
		if v.Roster.Level != 2 || len(v.Roster.Seats) != 1 || !v.Settled() {
			t.Errorf("roster %+v", v.Roster)
		}
		ann, root := v.Auth.User("ann"), v.Auth.User("root")
		if v.Auth.Enabled != (on == 1) || v.Auth.Revision != 9 || !slices.Equal(ann.Roles, []string{"r"}) || !ann.NoPassword ||
			string(root.Hash) != "$2a$" || root.Credentials != 9 {
			t.Errorf("%+v, %+v, %+v", v.Auth, ann, root)
		}
		b := auth.Range{Key: []byte("b")}
		if on == 1 && (!v.Auth.Allows("ann", auth.Needs{Read: []auth.Range{b}, Write: []auth.Range{b}}) ||
			v.Auth.Allows("ann", auth.Needs{Read: []auth.Range{{Key: []byte("c")}}})) {
			t.Error("ann may do something else than in the old cluster")
		}
	}
}

// TestUsersLeftOut: without users the new directory is one that every build opens.
func TestUsersLeftOut(t *testing.T) {
	o := options(1, convert.Revisions{})
	o.WithoutAuth = true
	f, m := found(t, open(t, withUsers(t, 1)), o)
	if f.Users+f.Roles != 0 || f.Snapshot.Users != 2 || f.Snapshot.Roles != 1 || !m.View().Auth.IsNew() || m.View().Roster.Level != 0 {
		t.Errorf("%+v, level %d", f, m.View().Roster.Level)
	}
}

func TestIdentityHasLevel(t *testing.T) {
	to := memfs.New(1, t.TempDir())
	if _, err := open(t, withUsers(t, 0)).Found([]env.FS{to}, alone(1), options(1, convert.Revisions{})); err != nil {
		t.Fatal(err)
	}
	if id, err := wal.LoadIdentity(to); err != nil || id.Level != 2 {
		t.Errorf("level %d, %v", id.Level, err)
	}
}

// TestLaterUsers replaces the snapshot's users. Authentication stays disabled if nobody could log in as root.
func TestLaterUsers(t *testing.T) {
	saved, err := open(t, withUsers(t, 1)).Auth()
	if err != nil || len(saved.Rows) != 3 {
		t.Fatalf("%+v, %v", saved, err)
	}
	for deleted, left := range map[string]string{"ann": "root", "root": "ann"} {
		later := chain.Auth{AuthVersion: chain.AuthVersion{Revision: 12, Enabled: true}}
		later.Rows = slices.DeleteFunc(slices.Clone(saved.Rows), func(r chain.AuthRow) bool { return string(r.Name) == deleted })
		o := options(1, convert.Revisions{})
		o.Auth = func(int64) *chain.Auth { return &later }
		f, m := found(t, open(t, withUsers(t, 0)), o)
		users := m.View().Auth
		if !slices.Equal(users.Users(), []string{left}) || users.Revision != 12 || users.Enabled != (left == "root") ||
			f.AuthEnabled != users.Enabled || f.Roles != 1 {
			t.Errorf("without %s: users %v, %+v", deleted, users.Users(), f)
		}
	}
}
