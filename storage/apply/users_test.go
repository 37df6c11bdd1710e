package apply

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

func addUserOf(name string) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: name, HashedPassword: "aGFzaA=="}}
}

func addRoleOf(name string) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: name}}
}

func grantRoleOf(user, role string) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: user, Role: role}}
}

func permitOf(role, key, end string) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: &authpb.Permission{
		PermType: authpb.Permission_READWRITE, Key: []byte(key), RangeEnd: []byte(end),
	}}}
}

var enableAuth = &pb.InternalRaftRequest{AuthEnable: &pb.AuthEnableRequest{}}

// byUser is a request with the header of a user who has a certificate.
func byUser(name string, r *pb.InternalRaftRequest) *pb.InternalRaftRequest {
	r.Header = &pb.RequestHeader{Username: name, AuthRevision: ByCertificate}
	return r
}

// someUsers are commands that make root, ann and ben, and switch authentication on. The ids follow after.
func someUsers(after RequestID) (cmds []Command) {
	for _, r := range []*pb.InternalRaftRequest{
		addUserOf("root"), grantRoleOf("root", "root"), addUserOf("ann"), addRoleOf("r1"), permitOf("r1", "k", "l"), grantRoleOf("ann", "r1"),
		addUserOf("ben"), addRoleOf("r2"), permitOf("r2", "k1", "k5"), grantRoleOf("ben", "r2"), enableAuth,
	} {
		after.Counter++
		cmds = append(cmds, Command{ID: after, Request: mustMarshal(r)})
	}
	return cmds
}

// userRequest is about the users of someUsers, and rarely ends what they may do.
func (g *generator) userRequest() *pb.InternalRaftRequest {
	user, role := []string{"root", "ann", "ben", "cy"}[g.IntN(4)], []string{"root", "r1", "r2", "r3"}[g.IntN(4)]
	switch g.IntN(12) {
	case 0:
		return enableAuth
	case 1:
		return &pb.InternalRaftRequest{AuthDisable: &pb.AuthDisableRequest{}}
	case 2:
		return addUserOf(user)
	case 3:
		return addRoleOf(role)
	case 4, 5:
		return grantRoleOf(user, role)
	case 6, 7:
		return permitOf(role, string(g.key()), string(g.end()))
	case 8:
		return &pb.InternalRaftRequest{AuthUserChangePassword: &pb.AuthUserChangePasswordRequest{Name: user, HashedPassword: "b3RoZXI="}}
	case 9:
		return &pb.InternalRaftRequest{AuthUserRevokeRole: &pb.AuthUserRevokeRoleRequest{Name: user, Role: role}}
	case 10:
		return &pb.InternalRaftRequest{AuthUserDelete: &pb.AuthUserDeleteRequest{Name: "cy"}}
	}
	return &pb.InternalRaftRequest{AuthRoleDelete: &pb.AuthRoleDeleteRequest{Role: "r3"}}
}

// header is that of one of them, of a member or of nobody.
func (g *generator) header() *pb.RequestHeader {
	switch g.IntN(8) {
	case 0:
		return nil
	case 1:
		return ByMember()
	case 2:
		return &pb.RequestHeader{Username: "ben", AuthRevision: g.Uint64N(20)}
	case 3, 4:
		return &pb.RequestHeader{Username: "root", AuthRevision: ByCertificate}
	}
	return &pb.RequestHeader{Username: []string{"ann", "ben", "cy"}[g.IntN(3)], AuthRevision: ByCertificate}
}

// withUsers is a rig at level 2, with someUsers.
func withUsers(t testing.TB) *rig {
	t.Helper()
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	r.raise(levelUsers)
	for _, result := range r.commitBatch(someUsers(r.self)) {
		if result.Err != nil {
			t.Fatal(result.Err)
		}
	}
	r.next = 100
	return r
}

// TestDemandsKnowEachCommand: whoever adds a command has to say what it takes, and whether members ask for it.
func TestDemandsKnowEachCommand(t *testing.T) {
	const nothing, keys, root, clients = 1, 2, 4, 8
	known := map[protoreflect.Name]int{
		"put": keys | clients, "delete_range": keys | clients, "txn": clients, "compaction": root, "lease_grant": nothing,
		"lease_revoke": nothing, "alarm": nothing, // GET; the others are for root
		"auth_enable": root, "auth_disable": root,
		"auth_user_add": root | clients, "auth_user_delete": root | clients, "auth_user_change_password": root | clients,
		"auth_user_grant_role": root | clients, "auth_user_revoke_role": root | clients, "auth_role_add": root | clients,
		"auth_role_delete": root | clients, "auth_role_grant_permission": root | clients, "auth_role_revoke_permission": root | clients,
		"cluster_member_attr_set": root,
		// Nobody carries these out.
		"range": root, "lease_checkpoint": root, "auth_status": root, "authenticate": root, "auth_user_get": root, "auth_user_list": root,
		"auth_role_list": root, "auth_role_get": root, "cluster_version_set": root, "downgrade_info_set": root, "downgrade_version_test": root,
	}
	fields := (&pb.InternalRaftRequest{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if field.Message() == nil || field.Name() == "header" {
			continue
		}
		r := &pb.InternalRaftRequest{}
		r.ProtoReflect().Set(field, r.ProtoReflect().NewField(field))
		d, got := demandOf(r), 0
		if len(d.Read)+len(d.Write) > 0 {
			got |= keys
		}
		if d.Root {
			got |= root
		}
		if d.byClients {
			got |= clients
		}
		if want := known[field.Name()] &^ nothing; known[field.Name()] == 0 || got != want {
			t.Errorf("%s takes %d, want %d", field.Name(), got, want)
		}
		about := field.Number() >= firstAuthField && field.Number() < endAuthField
		for _, header := range headers {
			r.Header = header
			if level := LevelOf(mustMarshal(r)); (level == levelUsers) != about || level != 0 && level != levelUsers {
				t.Errorf("%s is known from level %d on", field.Name(), level)
			}
		}
		if _, err := changeOf(auth.New(), r); (kindOf(r) == KindAuth) != (err != ErrUnknownCommand) {
			t.Errorf("%s has kind %d", field.Name(), kindOf(r))
		}
	}
}

// TestUsersNeedTheirLevel: below it, earlier builds take part, to which the command is unknown.
func TestUsersNeedTheirLevel(t *testing.T) {
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	for level, want := range []error{ErrUnknownCommand, ErrUnknownCommand, nil} {
		r.raise(level)
		if err := r.commit(addUserOf("ann"))[0].Err; err != want || r.m.View().Auth.IsNew() != (want != nil) {
			t.Errorf("level %d: %v, users %q; want %v", level, err, r.m.View().Auth.Users(), want)
		}
	}
}

// TestLeaseAccess: attaching a key to a lease, or revoking the lease, takes the permission to write all of its keys.
func TestLeaseAccess(t *testing.T) {
	r := withUsers(t)
	attach := func(user, key string) error {
		return r.commit(byUser(user, &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Lease: 7}}))[0].Err
	}
	r.commit(byUser("ann", grantOf(7, 60)))
	for _, step := range []struct {
		user, key string
		want      error
	}{
		{"ann", "k3", nil},
		{"ann", "k4", nil},
		{"root", "k31", nil},
		{"ben", "k2", nil},
		{"ann", "k9", nil},                 // which ben may not write
		{"ben", "k2", ErrPermissionDenied}, // so this user may not touch the lease
		{"root", "z", nil},
		{"ann", "k3", ErrPermissionDenied},
	} {
		if err := attach(step.user, step.key); err != step.want {
			t.Errorf("%s attaches %s: %v; want %v", step.user, step.key, err, step.want)
		}
	}
	for _, ask := range []struct {
		id             int64
		user           string
		write          bool
		allowed, found bool
	}{
		{7, "root", true, true, true}, {7, "ann", true, false, true}, {7, "root", false, true, true}, {7, "ann", false, false, true},
		{8, "ann", true, true, false},
	} {
		if allowed, found := r.m.LeaseAccess(ask.id, ask.user, ask.write); allowed != ask.allowed || found != ask.found {
			t.Errorf("lease %d for %s, write %t: allowed %t, found %t", ask.id, ask.user, ask.write, allowed, found)
		}
	}
	if err := r.commit(byUser("ann", revokeOf(7)))[0].Err; err != ErrPermissionDenied {
		t.Errorf("ann ends a lease with a key that she may not write: %v", err)
	}
	r.commit(byUser("root", &pb.InternalRaftRequest{AuthRoleRevokePermission: &pb.AuthRoleRevokePermissionRequest{Role: "r1", Key: []byte("k"), RangeEnd: []byte("l")}}))
	if err := attach("ann", "k4"); err != ErrPermissionDenied {
		t.Errorf("ann has lost her permission, and attaches a key: %v", err)
	}
	if err := r.commit(byUser("root", revokeOf(7)))[0].Err; err != nil {
		t.Errorf("root ends the lease: %v", err)
	}
}

// BenchmarkAttach is what a put with a lease of many keys costs while authentication is on.
func BenchmarkAttach(b *testing.B) {
	for _, count := range []int{10, 10_000} {
		b.Run(fmt.Sprint(count, " keys"), func(b *testing.B) {
			r := withUsers(b)
			r.commit(byUser("ann", grantOf(7, 60)))
			put := func(i int) {
				key := fmt.Appendf(nil, "k%06d", i%count)
				r.commit(byUser("ann", &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: key, Lease: 7}}))
				if r.m.Backlog().Ops >= 10_000 {
					r.flush()
				}
			}
			for i := range count {
				put(i)
			}
			b.ResetTimer()
			for i := range b.N {
				put(i)
			}
		})
	}
}

// BenchmarkRenew is what the state is asked for each renewal of a lease with 100,000 keys.
func BenchmarkRenew(b *testing.B) {
	r := withUsers(b)
	r.commit(byUser("ann", grantOf(7, 60)))
	for i := range 100_000 {
		r.commit(byUser("ann", &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: fmt.Appendf(nil, "k%06d", i), Lease: 7}}))
		if r.m.Backlog().Ops >= 10_000 {
			r.flush()
		}
	}
	for b.Loop() {
		if allowed, _ := r.m.LeaseAccess(7, "ann", true); !allowed {
			b.Fatal("refused")
		}
	}
}

// TestExportUsers: a snapshot has the users and roles as etcd writes them, whatever authentication was when.
func TestExportUsers(t *testing.T) {
	r := withUsers(t)
	r.commit(byUser("root", addUserOf("cy")), byUser("root", &pb.InternalRaftRequest{AuthUserDelete: &pb.AuthUserDeleteRequest{Name: "ben"}}))
	r.flush()
	f, err := r.m.Seal()
	if err != nil {
		t.Fatal(err)
	}
	x, err := f.Export()
	if err != nil {
		t.Fatal(err)
	}
	path, err := exportFile(t, x)
	if err != nil {
		t.Fatal(err)
	}
	row := func(key string, m proto.Message) string { return fmt.Sprintf("%x=%x", key, mustMarshal(m)) }
	user := func(name string, roles ...string) string {
		return row(name, &authpb.User{Name: []byte(name), Password: []byte("hash"), Roles: roles, Options: &authpb.UserAddOptions{}})
	}
	role := func(name, key, end string) string {
		p := &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: []byte(key), RangeEnd: []byte(end)}
		return row(name, &authpb.Role{Name: []byte(name), KeyPermission: []*authpb.Permission{p}})
	}
	got := bucketsOf(t, path)
	for bucket, want := range map[string][]string{
		"auth":      {fmt.Sprintf("%x=01", "authEnabled"), fmt.Sprintf("%x=%016x", "authRevision", r.m.View().Auth.Revision)},
		"authUsers": {user("ann", "r1"), user("cy"), user("root", "root")},
		"authRoles": {role("r1", "k", "l"), role("r2", "k1", "k5")},
	} {
		if !slices.Equal(got[bucket], want) {
			t.Errorf("%s has\n%s\nwant\n%s", bucket, got[bucket], want)
		}
	}
}

// TestRefoundKeepsUsers: they belong to the keys, and token keys to the members. The new cluster begins at the level of users.
func TestRefoundKeepsUsers(t *testing.T) {
	r := withUsers(t)
	r.commitBatch([]Command{{ID: RequestID{1, 1, 50}, Request: TokenKeyRequest(make([]byte, 32))}})
	before := r.m.View()
	if len(before.TokenKeys(1)) != 1 || len(before.TokenKeys(2)) != 0 {
		t.Errorf("token keys %x", before.tokenKeys)
	}
	if err := r.m.Refound(testCluster, testMembers[:1]); err != nil {
		t.Fatal(err)
	}
	r.reopen()
	v := r.m.View()
	if v.Auth.Summary() != before.Auth.Summary() || v.Auth.User("ann") == nil || len(v.tokenKeys) != 0 {
		t.Errorf("users %v, token keys %x", v.Auth.Users(), v.tokenKeys)
	}
	if v.Roster.Level != levelUsers || len(v.Roster.Seats) != 1 || v.Roster.Seats[0] != (Seat{Member: 1}) || !v.Roster.Settled {
		t.Errorf("roster %+v", v.Roster)
	}
}

// TestUsersDamaged: no row can change or go unnoticed.
func TestUsersDamaged(t *testing.T) {
	r := withUsers(t)
	r.commitBatch([]Command{{ID: RequestID{1, 1, 50}, Request: TokenKeyRequest(make([]byte, 32))}})
	r.flush()
	for _, row := range []auth.Row{
		{Bucket: backend.Meta, Key: keyAuthState}, {Bucket: backend.Auth, Key: []byte("authEnabled")}, {Bucket: backend.Auth, Key: []byte("authRevision")},
		{Bucket: backend.AuthUsers, Key: []byte("ann")}, {Bucket: backend.AuthRoles, Key: []byte("r2")},
	} {
		err := r.db.Read(func(tx *bbolt.Tx) error {
			row.Value = bytes.Clone(tx.Bucket(row.Bucket).Get(row.Key))
			return nil
		})
		if err != nil || row.Value == nil {
			t.Fatalf("%s: %v", row.Key, err)
		}
		for _, damaged := range [][]byte{nil, append(bytes.Clone(row.Value[:len(row.Value)-1]), row.Value[len(row.Value)-1]^1)} {
			var b, back backend.Batch
			if damaged == nil {
				b.Delete(row.Bucket, row.Key)
			} else {
				b.Put(row.Bucket, row.Key, damaged)
			}
			back.Put(row.Bucket, row.Key, row.Value)
			if err := r.db.Commit(&b); err != nil {
				t.Fatal(err)
			}
			if _, err := Open(r.db, testCluster, mvcc.Recent{}); !errors.Is(err, backend.ErrDamaged) {
				t.Errorf("%s became %x: %v", row.Key, damaged, err)
			}
			if err := r.db.Commit(&back); err != nil {
				t.Fatal(err)
			}
		}
	}
	r.reopen()
}

func FuzzDecodeAuthState(f *testing.F) {
	f.Add((&authState{State: auth.New()}).encode())
	f.Add((&authState{State: auth.New(), keys: []tokenKey{{member: 1}, {member: 1, public: [32]byte{1}}, {member: 2}}}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		s, keys, err := decodeAuthState(b)
		if err != nil {
			return
		}
		again := binary.LittleEndian.AppendUint32([]byte{authStateVersion}, s.Users)
		again = binary.LittleEndian.AppendUint32(again, s.Roles)
		again = binary.LittleEndian.AppendUint32(again, s.Auth)
		again = binary.LittleEndian.AppendUint64(again, s.Disabled)
		for i := range keys {
			again = keys[i].appendTo(again)
		}
		if string(again) != string(b) {
			t.Fatalf("%x was read as %+v, %v", b, s, keys)
		}
	})
}
