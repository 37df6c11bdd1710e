package sample

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// auth is the users of a cluster, and how the cluster treats the backup's user.
type auth struct {
	version   chain.AuthVersion
	passwords map[string]string // by user
	snapshots int               // that were requested

	denied, statusDenied, noSnapshots, noStatus bool
}

func newAuth() auth {
	return auth{version: chain.AuthVersion{Revision: 1}, passwords: map[string]string{}}
}

// SetUser adds a user with the role root, or changes its password. An empty password deletes the user.
func (c *Cluster) SetUser(name, password string) {
	c.change(func() {
		c.auth.version.Revision++
		if c.auth.passwords[name] = password; password == "" {
			delete(c.auth.passwords, name)
		}
	})
}

// EnableAuth enables or disables authentication. As in etcd, only disabling raises the auth revision.
func (c *Cluster) EnableAuth(enabled bool) {
	c.change(func() {
		if c.auth.version.Enabled && !enabled {
			c.auth.version.Revision++
		}
		c.auth.version.Enabled = enabled
	})
}

// Deny rejects the backup's user from now on. With status, that includes the auth status, as in etcd 3.5.
func (c *Cluster) Deny(status bool) {
	c.change(func() { c.auth.denied, c.auth.statusDenied = true, status })
}

// RefuseSnapshots rejects requests for snapshots, or accepts them again.
func (c *Cluster) RefuseSnapshots(refuse bool) { c.change(func() { c.auth.noSnapshots = refuse }) }

// HideAuthStatus makes the cluster behave like etcd 3.4.
func (c *Cluster) HideAuthStatus() { c.change(func() { c.auth.noStatus = true }) }

// Snapshots is the number of snapshots that the cluster has begun to send.
func (c *Cluster) Snapshots() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.auth.snapshots
}

func (c *Connection) AuthVersion(ctx context.Context) (v chain.AuthVersion, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err = c.failure(ctx, c.auth.statusDenied); err == nil && !c.auth.noStatus {
		v = c.auth.version
	}
	return v, err
}

func (a *auth) addTo(content fakesnapshot.Content) {
	content["auth"]["authRevision"] = binary.BigEndian.AppendUint64(nil, a.version.Revision)
	if a.version.Enabled {
		content["auth"]["authEnabled"] = []byte{1}
	}
	for _, row := range a.rows() {
		content["authUsers"][string(row.Name)] = row.Value
	}
}

// Auth returns the users as a backup should have them.
func (c *Cluster) Auth() chain.Auth {
	c.mu.Lock()
	defer c.mu.Unlock()
	return chain.Auth{AuthVersion: c.auth.version, Rows: c.auth.rows()}
}

func (a *auth) rows() (rows []chain.AuthRow) {
	for _, name := range slices.Sorted(maps.Keys(a.passwords)) {
		record, err := proto.Marshal(&authpb.User{Name: []byte(name), Password: []byte(a.passwords[name]), Roles: []string{"root"}})
		if err != nil {
			panic(err) // a test made it
		}
		rows = append(rows, chain.AuthRow{Name: []byte(name), Value: record})
	}
	return rows
}
