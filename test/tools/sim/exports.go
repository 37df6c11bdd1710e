package sim

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os" //determinism:ok the RAM disk for the files that bbolt maps
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// exporters are clients that take snapshots, each from a random member, and read them some time later. A file must pass bbolt's own
// check, and hold what the model had at its index, less what was compacted by then; if the leader was asked, that is no less than
// what was acknowledged before.
type exporters struct {
	w   *world
	rng *rand.Rand
}

const (
	exportEvery = 15 * time.Second
	exportPause = 500 * time.Millisecond // until the client reads
)

func (l *exporters) start() {
	l.w.queue.after(exponential(l.rng, exportEvery), func() {
		if l.w.failure != "" || !l.w.faulty {
			return
		}
		if n := l.w.nodes[l.rng.IntN(len(l.w.nodes))]; n.raft != nil && !n.paused {
			l.take(n)
		}
		l.start()
	})
}

func (l *exporters) take(n *node) {
	var state *apply.Export
	e, newest := &raftnode.Export{}, l.w.check.newest
	e.Recalled = func(error) {
		l.w.count.ExportsRecalled++
		state.Close()
		state = nil
	}
	e.Ready = func(given *apply.Export, err error) {
		if err != nil {
			return
		}
		if given.Revision < newest && e.Unconfirmed == nil && !n.misleads() {
			l.w.violation("the snapshot of node %d has revision %d, and %d was acknowledged before", n.id, given.Revision, newest)
		}
		state = given
		l.w.queue.after(exponential(l.rng, exportPause), n.living(n.life, func() {
			if state != nil {
				l.read(n, e, state)
			}
		}))
	}
	n.guard(func() { n.raft.Export(e) })
}

// read does what the server does with a state that it was given.
func (l *exporters) read(n *node, e *raftnode.Export, state *apply.Export) {
	var file bytes.Buffer
	_, err := state.Count(func() error { return nil })
	if err == nil {
		_, err = state.WriteTo(&file)
	}
	state.Close()
	n.raft.EndExport(e, err)
	switch {
	case n.rotten != "" && errors.Is(err, backend.ErrDamaged):
		l.w.count.FoundRunning++
	case err != nil:
		l.w.violation("the snapshot of node %d at index %d ends early: %v", n.id, state.Index, err)
	case !n.diverged(state.Index):
		l.w.count.Exports++
		if why := l.w.check.model.contradictsFile(l.w.dir, file.Bytes(), state); why != nil {
			l.w.violation("the snapshot of node %d at index %d: %v", n.id, state.Index, why)
		}
	}
}

// moment is what the model was after an entry.
type moment struct{ revision, compact int64 }

// contradictsFile says what is wrong with the file of a state.
func (m *model) contradictsFile(dir string, file []byte, state *apply.Export) (err error) {
	path := filepath.Join(dir, "exported")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		panic(err)
	}
	defer os.Remove(path)
	bad := error(nil)
	if err := backend.CheckPages(path, func(found error) { bad = errors.Join(bad, found) }); err != nil || bad != nil {
		return errors.Join(err, bad)
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer db.Close()
	then := m.moments[state.Index]
	if state.Revision != then.revision {
		return fmt.Errorf("it has revision %d, the log led to %d", state.Revision, then.revision)
	}
	return db.View(func(tx *bbolt.Tx) error {
		return errors.Join(m.contradictsRows(tx.Bucket(backend.Key), then), m.contradictsLeases(tx.Bucket(backend.Lease), state.Index),
			then.contradictsMeta(tx.Bucket(backend.Meta)))
	})
}

// contradictsRows compares the changes of keys that are left at a moment with a bucket.
func (m *model) contradictsRows(b *bbolt.Bucket, then moment) error {
	cursor := b.Cursor()
	key, value := cursor.First()
	for revision := int64(1); revision <= then.revision; revision = m.after(revision) {
		for i := range m.changes[revision] {
			c := &m.changes[revision][i]
			if !m.isLeft(c, then.compact) {
				continue
			}
			if !bytes.Equal(key, c.row()) {
				return fmt.Errorf("row %x instead of the %s at %d/%d", key, c, c.revision, c.sub)
			}
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(value, &kv); err != nil {
				return err
			}
			want := mvccpb.KeyValue{Key: []byte(c.key)}
			if !c.deleted {
				want.Value, want.CreateRevision, want.ModRevision, want.Lease = []byte(c.value), c.created, c.revision, c.lease
				want.Version = m.version(c)
			}
			if !proto.Equal(&kv, &want) {
				return fmt.Errorf("%v instead of the %s at %d", &kv, c, c.revision)
			}
			key, value = cursor.Next()
		}
	}
	if key != nil {
		return fmt.Errorf("row %x at revision %d, which the log did not make, or which was compacted at %d", key, then.revision, then.compact)
	}
	return nil
}

// isLeft tells whether a compaction has kept a change: what was there at that revision, and a deletion in it.
func (m *model) isLeft(c *change, compact int64) bool {
	if c.revision > compact {
		return true
	}
	after := slices.IndexFunc(m.keys[c.key], func(o change) bool { return o.revision > c.revision })
	superseded := after >= 0 && m.keys[c.key][after].revision <= compact
	return !superseded && (!c.deleted || c.revision == compact)
}

// version is how often a key was put since it was made.
func (m *model) version(c *change) (puts int64) {
	for _, o := range m.keys[c.key] {
		if o.revision >= c.created && o.revision <= c.revision {
			puts++
		}
	}
	return puts
}

// row is the key of a change's row.
func (c *change) row() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(c.revision))
	b = binary.BigEndian.AppendUint64(append(b, '_'), uint64(c.sub))
	if c.deleted {
		b = append(b, 't')
	}
	return b
}

// contradictsLeases compares the leases that there were after an entry with a bucket.
func (m *model) contradictsLeases(b *bbolt.Bucket, index uint64) error {
	found := 0
	err := b.ForEach(func(k, v []byte) error {
		id := binary.BigEndian.Uint64(k)
		life := m.lived[int64(id)]
		if life == nil || !life.at(index) || !bytes.Equal(v, life.record(id)) {
			return fmt.Errorf("lease %x=%x is not in the log", k, v)
		}
		found++
		return nil
	})
	for _, id := range sortedKeys(m.lived) {
		if m.lived[id].at(index) {
			found--
		}
	}
	if err == nil && found != 0 {
		err = fmt.Errorf("%d leases are missing", -found)
	}
	return err
}

// lifetime is when a lease was there: from one entry on, until another, 0 if there is none yet.
type lifetime struct {
	from, to uint64
	seconds  int64
}

// record is etcd's leasepb.Lease: the id is field 1, the time to live field 2.
func (l *lifetime) record(id uint64) []byte {
	b := binary.AppendUvarint([]byte{1 << 3}, id)
	return binary.AppendUvarint(append(b, 2<<3), uint64(l.seconds))
}

func (l *lifetime) at(index uint64) bool { return l.from <= index && (l.to == 0 || l.to > index) }

// contradictsMeta looks for the compact revision, without which etcd would not know that history is missing.
func (t moment) contradictsMeta(b *bbolt.Bucket) error {
	var want []byte
	if t.compact > 0 {
		want = (&change{revision: t.compact}).row()
	}
	for _, name := range []string{"scheduledCompactRev", "finishedCompactRev"} {
		if got := b.Get([]byte(name)); !bytes.Equal(got, want) {
			return fmt.Errorf("%s is %x instead of %x", name, got, want)
		}
	}
	return nil
}
