package skewed

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// contents describes what clients can read from a member, with one line for each key, lease, user and role.
type contents struct {
	data       []string
	idleLeases []string // without keys
}

func readContents(ctx context.Context, t *testing.T, client *clientv3.Client) (c contents) {
	t.Helper()
	checksum := func(m proto.Message) uint32 {
		encoded, err := proto.Marshal(m)
		testkit.Must(t, err)
		return crc32.ChecksumIEEE(encoded)
	}
	keys, err := client.Get(ctx, "", clientv3.WithPrefix())
	testkit.Must(t, err)
	c.data = append(c.data, fmt.Sprint("revision ", keys.Header.Revision))
	for _, kv := range keys.Kvs {
		c.data = append(c.data, fmt.Sprintf("key %.20q of revision %d: %x", kv.Key, kv.ModRevision, checksum(kv)))
	}

	leases, err := client.Leases(ctx)
	testkit.Must(t, err)
	for _, lease := range leases.Leases {
		r, err := client.TimeToLive(ctx, lease.ID, clientv3.WithAttachedKeys())
		testkit.Must(t, err)
		if line := fmt.Sprintf("lease %d of %d s with %d keys", lease.ID, r.GrantedTTL, len(r.Keys)); len(r.Keys) > 0 {
			c.data = append(c.data, line)
		} else {
			c.idleLeases = append(c.idleLeases, line)
		}
	}

	users, err := client.UserList(ctx)
	testkit.Must(t, err)
	for _, name := range users.Users {
		user, err := client.UserGet(ctx, name)
		testkit.Must(t, err)
		c.data = append(c.data, fmt.Sprintf("user %.20q of %d bytes: %.20q", name, len(name), user.Roles))
	}
	roles, err := client.RoleList(ctx)
	testkit.Must(t, err)
	for _, name := range roles.Roles {
		role, err := client.RoleGet(ctx, name)
		testkit.Must(t, err)
		c.data = append(c.data, fmt.Sprintf("role %.20q of %d bytes", name, len(name)))
		for _, permission := range role.Perm {
			c.data = append(c.data, fmt.Sprintf("role %.20q: permission %x", name, checksum(permission)))
		}
	}
	slices.Sort(c.data)
	slices.Sort(c.idleLeases)
	return c
}

// difference describes the first line in which two sorted lists differ, or returns "".
func difference(got, want []string) string {
	for len(got) > 0 && len(want) > 0 && got[0] == want[0] {
		got, want = got[1:], want[1:]
	}
	if len(got)+len(want) == 0 {
		return ""
	}
	return fmt.Sprintf("got %v, want %v", got[:min(len(got), 1)], want[:min(len(want), 1)])
}
