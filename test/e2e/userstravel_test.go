package e2e

import (
	"path/filepath"
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestUsersTravelToEtcd takes a snapshot of a member with users to an etcd, which knows them and changes them.
func TestUsersTravelToEtcd(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	etcdutl := cluster.Etcdutl(t)
	c := cluster.New(t, cluster.Config{Nodes: 1})
	beginWithUsers(t, c, quorumctlPath(t))
	c.StartAll()
	put(t, c, "key", "value")
	path := filepath.Join(t.TempDir(), "snapshot.db")
	stream, err := c.Client().Snapshot(t.Context())
	saveStream(t, path, stream, err)

	etcd := restoreIntoEtcd(t, etcdutl, path).Client()
	users, err := etcd.UserList(t.Context())
	if err != nil || !slices.Equal(users.Users, []string{"ann", "root"}) {
		t.Fatalf("users: %v, %v", users, err)
	}
	if ann, err := etcd.UserGet(t.Context(), "ann"); err != nil || !slices.Equal(ann.Roles, []string{"reader"}) {
		t.Errorf("ann: %v, %v", ann, err)
	}
	if _, err := etcd.RoleGrantPermission(t.Context(), "reader", "z", "", clientv3.PermissionType(clientv3.PermReadWrite)); err != nil {
		t.Error(err)
	}
	role, err := etcd.RoleGet(t.Context(), "reader")
	if err != nil || len(role.Perm) != 2 || string(role.Perm[0].Key) != "a" || string(role.Perm[0].RangeEnd) != "z" {
		t.Errorf("reader: %v, %v", role, err)
	}
	if _, err := etcd.AuthEnable(t.Context()); err != nil {
		t.Error(err)
	}
}
