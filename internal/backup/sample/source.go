// Package sample has a source of backups, for tests.
package sample

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"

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
	T  *testing.T
	ID uint64

	mu        sync.Mutex
	history   []source.Revision // guarded by mu, as all below; the first is revision 2
	compacted int64
	leases    map[int64]int64
	changed   chan struct{} // closed by the next change of anything
	cuts      int
	down      bool
	cutAfter  int  // messages of the next snapshot; -1: none is cut
	rotten    bool // the next snapshot is that of a damaged member
	auth      auth
}

// NewCluster returns an empty cluster.
func NewCluster(t *testing.T, id uint64) *Cluster {
	return &Cluster{T: t, ID: id, leases: map[int64]int64{}, changed: make(chan struct{}), cutAfter: -1, auth: newAuth()}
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
	if lease != 0 {
		c.leases[lease] = 60 + lease
	}
}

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

// locked runs f under the lock if the connection lives.
func (c *Connection) locked(ctx context.Context, f func() error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Cluster.cuts != c.cuts {
		return ErrCut
	}
	return f()
}

func (c *Connection) Newest(ctx context.Context) (at source.Position, err error) {
	err = c.locked(ctx, func() error {
		if c.auth.denied {
			return rpctypes.ErrPermissionDenied
		}
		at = source.Position{ClusterID: c.ID, Revision: c.revision()}
		return nil
	})
	return at, err
}

func (c *Connection) LeaseTTL(ctx context.Context, id int64) (ttl int64, err error) {
	err = c.locked(ctx, func() error {
		ttl = c.leases[id]
		return nil
	})
	return ttl, err
}

func (c *Connection) Follow(ctx context.Context, from int64, _ bool) (source.Next, error) {
	next := func() (r source.Revision, err error) {
		for {
			var changed chan struct{}
			err = c.locked(ctx, func() error {
				switch {
				case from < c.compacted:
					return source.ErrCompacted
				case from <= c.revision():
					r = c.history[from-2]
				}
				changed = c.changed
				return nil
			})
			if err != nil || r.Number != 0 {
				from++
				return r, err
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return r, ctx.Err()
			}
		}
	}
	return next, c.locked(ctx, func() error {
		if from < c.compacted {
			return source.ErrCompacted
		}
		return nil
	})
}

// Snapshot has the whole history: nothing is removed by a compaction.
func (c *Connection) Snapshot(ctx context.Context) (snapfile.Stream, error) {
	var content fakesnapshot.Content
	s := &stream{ctx: ctx, from: c, left: -1}
	err := c.locked(ctx, func() error {
		if c.auth.denied || c.auth.noSnapshots {
			return rpctypes.ErrPermissionDenied
		}
		c.auth.snapshots++
		var events []*mvccpb.Event
		for _, r := range c.history {
			events = append(events, r.Events...)
		}
		content = fakesnapshot.New(events...)
		c.auth.addTo(content)
		if c.rotten {
			content.Rot()
		}
		s.left, c.cutAfter, c.rotten = c.cutAfter, -1, false
		return nil
	})
	if err != nil {
		return nil, err
	}
	file, err := content.Encode()
	if err != nil {
		return nil, err
	}
	s.messages = fakesnapshot.Messages(file)
	return s, nil
}

type stream struct {
	ctx      context.Context
	from     *Connection
	messages []*pb.SnapshotResponse
	left     int
}

func (s *stream) Recv() (m *pb.SnapshotResponse, err error) {
	err = s.from.locked(s.ctx, func() error {
		if s.left == 0 {
			return ErrCut
		}
		s.left--
		if len(s.messages) == 0 {
			return io.EOF
		}
		m, s.messages = s.messages[0], s.messages[1:]
		return nil
	})
	return m, err
}
