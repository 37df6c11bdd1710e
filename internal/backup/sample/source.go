// Package sample has a source of backups, for tests.
package sample

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
)

// ErrCut is what every call gets whose connection was cut.
var ErrCut = errors.New("connection lost")

// Cluster is a source of backups in memory, with all of its history.
type Cluster struct {
	ID uint64

	mu        sync.Mutex
	history   []source.Revision // guarded by mu, as all below; the first is revision 2
	compacted int64
	leases    map[int64]int64
	fleeting  []int64       // see GrantDuringSnapshot
	changed   chan struct{} // closed by the next change of anything
	cuts      int
	down      bool
	cutAfter  int  // messages of the next snapshot; -1: none is cut
	rotten    bool // the next snapshot is that of a damaged member
	auth      auth
}

// NewCluster returns an empty cluster.
func NewCluster(id uint64) *Cluster {
	return &Cluster{ID: id, leases: map[int64]int64{}, changed: make(chan struct{}), cutAfter: -1, auth: newAuth()}
}

// change runs f under the lock, and wakes all that wait.
func (c *Cluster) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
	close(c.changed)
	c.changed = make(chan struct{})
}

// Put writes one revision, with a lease if that is not 0.
func (c *Cluster) Put(key, value string, lease int64) { c.change(func() { c.put(key, value, lease) }) }

func (c *Cluster) put(key, value string, lease int64) {
	n := int64(len(c.history)) + 2
	kv := &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), CreateRevision: n, ModRevision: n, Version: 1, Lease: lease}
	for _, r := range slices.Backward(c.history) {
		if before := r.Events[0].Kv; string(before.Key) == key {
			kv.CreateRevision, kv.Version = before.CreateRevision, before.Version+1
			break
		}
	}
	c.history = append(c.history, source.Revision{Number: n, Events: []*mvccpb.Event{{Kv: kv}}})
	if lease != 0 && c.leases[lease] == 0 {
		c.leases[lease] = 60 + lease
	}
}

// Grant creates a lease. Put creates the leases that it needs by itself.
func (c *Cluster) Grant(id, ttl int64) { c.change(func() { c.leases[id] = ttl }) }

// GrantDuringSnapshot creates a lease that exists only at the moment of a snapshot.
func (c *Cluster) GrantDuringSnapshot(id int64) {
	c.change(func() { c.fleeting = append(c.fleeting, id) })
}

// Revoke ends a lease that has no keys.
func (c *Cluster) Revoke(id int64) { c.change(func() { delete(c.leases, id) }) }

// Outrun writes revisions and compacts them before any watch has sent them.
func (c *Cluster) Outrun() {
	c.change(func() {
		c.put("fast", "1", 0)
		c.put("fast", "2", 0)
		c.compacted = c.revision()
	})
}

// Compact gives up what is before a revision.
func (c *Cluster) Compact(revision int64) {
	c.change(func() { c.compacted = max(c.compacted, revision) })
}

// Restore goes back to an earlier revision, and cuts all connections.
func (c *Cluster) Restore(revision int64) {
	c.change(func() {
		c.history = slices.Clone(c.history[:revision-1])
		c.compacted = min(c.compacted, revision)
		c.cuts++
	})
}

// Cut cuts all connections.
func (c *Cluster) Cut() { c.change(func() { c.cuts++ }) }

// Stop makes the cluster unreachable, or reachable again.
func (c *Cluster) Stop(down bool) {
	c.change(func() {
		c.cuts++
		c.down = down
	})
}

// CutSnapshot cuts the next snapshot after so many messages.
func (c *Cluster) CutSnapshot(messages int) { c.change(func() { c.cutAfter = messages }) }

// RotSnapshot lets the next snapshot have a row that is damaged, as a member sends it that does not know.
func (c *Cluster) RotSnapshot() { c.change(func() { c.rotten = true }) }

// History is all that was ever written, as a backup should have it.
func (c *Cluster) History() []source.Revision {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.history)
}

func (c *Cluster) revision() int64 { return int64(len(c.history)) + 1 }

// Connect makes a connection.
func (c *Cluster) Connect() (*Connection, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.down {
		return nil, ErrCut
	}
	return &Connection{c, c.cuts}, nil
}

// Connection is a backup.Source that lives until it is cut.
type Connection struct {
	*Cluster
	cuts int
}

// failure returns why a call fails: the context has ended, the connection is cut, or denied is set. The caller holds the lock.
func (c *Connection) failure(ctx context.Context, denied bool) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case c.Cluster.cuts != c.cuts:
		return ErrCut
	case denied:
		return rpctypes.ErrPermissionDenied
	}
	return nil
}

func (c *Connection) Newest(ctx context.Context) (source.Position, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.failure(ctx, c.auth.denied); err != nil {
		return source.Position{}, err
	}
	return source.Position{ClusterID: c.ID, Revision: c.revision()}, nil
}

func (c *Connection) LeaseTTL(ctx context.Context, id int64) (int64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leases[id], c.failure(ctx, false)
}

func (c *Connection) Leases(ctx context.Context) ([]int64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.leases)), c.failure(ctx, false)
}

// HashKV is not supported, because every revision of this source has a change.
func (c *Connection) HashKV(context.Context, int64) (uint32, error) { return 0, errors.ErrUnsupported }

// peek returns a revision if it exists, and a channel that the next change closes.
func (c *Connection) peek(ctx context.Context, number int64) (r source.Revision, changed <-chan struct{}, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch err = c.failure(ctx, false); {
	case err != nil:
	case number < c.compacted:
		err = source.ErrCompacted
	case number <= c.revision():
		r = c.history[number-2]
	}
	return r, c.changed, err
}

func (c *Connection) Follow(ctx context.Context, from int64, _ bool) (source.Next, error) {
	_, _, err := c.peek(ctx, from)
	return func() (source.Revision, error) {
		for {
			r, changed, err := c.peek(ctx, from)
			if err != nil || r.Number != 0 {
				from++
				return r, err
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}, err
}

// Snapshot has the whole history: nothing is removed by a compaction.
func (c *Connection) Snapshot(ctx context.Context) (snapfile.Stream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.failure(ctx, c.auth.denied || c.auth.noSnapshots); err != nil {
		return nil, err
	}
	var events []*mvccpb.Event
	for _, r := range c.history {
		events = append(events, r.Events...)
	}
	content := fakesnapshot.New(events...)
	c.auth.addTo(content)
	for id, ttl := range c.leases {
		content.Lease(id, ttl)
	}
	for _, id := range c.fleeting {
		content.Lease(id, 60)
	}
	if c.rotten {
		content.Rot()
	}
	file, err := content.Encode()
	if err != nil {
		return nil, err
	}
	s := &stream{ctx: ctx, from: c, messages: fakesnapshot.Messages(file), left: c.cutAfter}
	c.cutAfter, c.rotten = -1, false
	c.auth.snapshots++
	return s, nil
}

type stream struct {
	ctx      context.Context
	from     *Connection
	messages []*pb.SnapshotResponse
	left     int
}

func (s *stream) Recv() (m *pb.SnapshotResponse, err error) {
	s.from.mu.Lock()
	defer s.from.mu.Unlock()
	switch err = s.from.failure(s.ctx, false); {
	case err != nil:
	case s.left == 0:
		err = ErrCut
	case len(s.messages) == 0:
		err = io.EOF
	default:
		m, s.messages, s.left = s.messages[0], s.messages[1:], s.left-1
	}
	return m, err
}
