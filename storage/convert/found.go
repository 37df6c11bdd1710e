package convert

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/founding"
	"github.com/quorumkv/quorumkv/storage/lease"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

const (
	// batchBytes is how much is written in one transaction.
	batchBytes = 16 << 20
	// batchDeletes is the same for rows that a compaction removes.
	batchDeletes = 50_000
	// knownMajor and knownMinor are the newest version of etcd whose format is known.
	knownMajor, knownMinor = 3, 7
)

// Options say how to make a cluster.
type Options struct {
	Backend   backend.Options
	Revisions Revisions
	// Later returns what has changed since the snapshot, which has that revision; nil if only the snapshot is wanted.
	Later func(snapshot int64) (Changes, error)
	// Auth returns the users for a restore that ends at that revision. If it is nil or returns nil, the snapshot's users are restored.
	Auth func(revision int64) *chain.Auth
	// Log is replayed on top of the file; it may be nil.
	Log Log
	// WithoutAuth leaves out users and roles, also if authentication is on.
	WithoutAuth bool
	// Rand draws what is to be different in each directory.
	Rand *rand.Rand
	// Copied is called with the size of every part of the key space that was written.
	Copied func(bytes int)
	// Together runs functions at the same time, or one after the other.
	Together func(...func())
	// Interrupted, if it is not nil, is called between batches. An error ends the restore.
	Interrupted func() error
}

func (o Options) interrupted() error {
	if o.Interrupted == nil {
		return nil
	}
	return o.Interrupted()
}

// Founded says what became of a snapshot.
type Founded struct {
	// Revision and CompactRevision are those of the new cluster; CompactRevision is -1 if there was no compaction.
	Revision        int64 `json:"revision"`
	CompactRevision int64 `json:"compactRevision"`
	Keys            int   `json:"keys"`
	Leases          int   `json:"leases"`
	Users           int   `json:"users,omitempty"`
	Roles           int   `json:"roles,omitempty"`
	// RevisionGuessed says that the clock could not give the default revision.
	RevisionGuessed bool `json:"revisionGuessed,omitempty"`
	// AuthEnabled says whether the new cluster requires authentication.
	AuthEnabled bool `json:"authEnabled,omitempty"`
	// GuessedLeases have keys, and a TTL that a continuous backup had to guess.
	GuessedLeases int `json:"guessedLeases,omitempty"`
	// LiveBytes is what counts towards the quota.
	LiveBytes int64    `json:"liveBytes"`
	Snapshot  Snapshot `json:"snapshot"`
}

// Snapshot is what was in the file.
type Snapshot struct {
	SHA256          string `json:"sha256"`
	Revision        int64  `json:"revision"`
	CompactRevision int64  `json:"compactRevision"`
	// HashKV is the one of a server with this state, at this revision.
	HashKV uint32 `json:"hashKV"`
	// EmptyRows were left out. They count in etcd's HashKV, so that it is another one.
	EmptyRows int `json:"emptyRows,omitempty"`
	// LostLeases are those that keys belong to and that are not in the file. They were made, with the longest time to live.
	LostLeases int `json:"lostLeases,omitempty"`
	// Users and Roles were left out.
	Users int `json:"users,omitempty"`
	Roles int `json:"roles,omitempty"`
}

// Found makes the data directories of a cluster's members, in their order. All get the whole state, so that a majority can begin at once.
func (s *Source) Found(to []env.FS, cluster founding.Cluster, o Options) (f Founded, err error) {
	base, err := s.makeStates(to, cluster, o, &f)
	for i := 0; i < len(cluster.Members) && err == nil; i++ {
		err = cluster.Complete(to[i], cluster.Members[i].ID, base, 0, o.Rand)
	}
	return f, ofFile(err)
}

// makeStates writes the state of the new cluster into each directory, and returns where the logs begin.
func (s *Source) makeStates(to []env.FS, cluster founding.Cluster, o Options, f *Founded) (base founding.Base, err error) {
	f.Snapshot.SHA256 = s.SHA256()
	if err := s.file.Read(func(tx *bbolt.Tx) error { return f.Snapshot.admit(tx, o) }); err != nil {
		return base, err
	}
	unsynced := o.Backend
	unsynced.NoSync = true // until all is there
	db, err := backend.Create(to[0], datadir.State, unsynced, nil)
	if err != nil {
		return base, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	others := copies{db: db, to: to[1:], o: o}
	defer others.discard()
	m, err := s.adopt(db, &others, o, f)
	if err != nil {
		return base, err
	}
	old := m.View().KV
	var hashed, made error
	o.Together(
		func() { hashed = s.hash(old, &f.Snapshot) },
		func() {
			if base, made = s.makeState(m, cluster, o, f); made == nil {
				made = others.finish()
			}
		},
	)
	return base, errors.Join(made, hashed)
}

// admit refuses what would not be taken over as it was meant.
func (r *Snapshot) admit(tx *bbolt.Tx, o Options) error {
	if err := requireKeys(tx); err != nil {
		return err
	}
	if err := knownVersion(string(tx.Bucket(backend.Meta).Get(storageVersionKey))); err != nil {
		return err
	}
	if o.WithoutAuth {
		r.Users, r.Roles = records(tx, backend.AuthUsers), records(tx, backend.AuthRoles)
	}
	return nil
}

// requireKeys refuses bbolt files of other programs.
func requireKeys(tx *bbolt.Tx) error {
	if tx.Bucket(backend.Key) == nil || tx.Bucket(backend.Meta) == nil {
		return errNoKeys
	}
	return nil
}

var errNoKeys = fmt.Errorf("%w: it lacks etcd's key or meta bucket", ErrNoSnapshot)

// storageVersionKey is where etcd 3.6 and later keep the version of their format. Files of QuorumKV have none: so every etcd from 3.4 to
// 3.7 takes them.
var storageVersionKey = []byte("storageVersion")

func knownVersion(version string) error {
	var major, minor int
	if n, _ := fmt.Sscanf(version, "%d.%d", &major, &minor); n == 2 && (major > knownMajor || major == knownMajor && minor > knownMinor) {
		return fmt.Errorf("%w: it was written by etcd %s, and the newest supported version is %d.%d",
			ErrNewFormat, version, knownMajor, knownMinor)
	}
	return nil
}

func records(tx *bbolt.Tx, bucket []byte) (n int) {
	if b := tx.Bucket(bucket); b != nil {
		_ = b.ForEach(func(_, _ []byte) error { n++; return nil })
	}
	return n
}

// adopt makes a state machine of the snapshot.
func (s *Source) adopt(db *backend.DB, others *copies, o Options, f *Founded) (*apply.Machine, error) {
	r := &f.Snapshot
	leases, err := s.copyTo(db, o, r)
	if err != nil {
		return nil, err
	}
	var m *apply.Machine
	var lost int
	var copied error
	o.Together(
		func() { m, lost, err = apply.Adopt(db, leases, binary.BigEndian.Uint64(s.sum[:])) },
		func() { db.BeginSync(); copied = others.begin() },
	)
	if err := cmp.Or(err, copied); err != nil {
		return nil, err
	}
	kv := m.View().KV
	r.Revision, r.CompactRevision, r.LostLeases = kv.Revision(), kv.CompactRevision(), lost
	return m, nil
}

// hash is for whoever compares what was restored with a server.
func (s *Source) hash(kv *mvcc.View, r *Snapshot) error {
	return s.file.Read(func(tx *bbolt.Tx) error {
		hash, err := kv.HashImported(tx)
		r.HashKV = hash.Hash
		return err
	})
}

// makeState turns an adopted state into that of the new cluster, and returns where its logs begin.
func (s *Source) makeState(m *apply.Machine, cluster founding.Cluster, o Options, f *Founded) (base founding.Base, err error) {
	if o.Later != nil {
		if f.GuessedLeases, err = repeat(m, o); err != nil {
			return base, err
		}
	}
	if err := s.copyUsers(m, o, f); err != nil {
		return base, err
	}
	if o.Log != nil {
		if err := s.replay(m, o); err != nil {
			return base, err
		}
	}
	begin, err := o.Revisions.after(m.Revision())
	if err != nil {
		return base, err
	}
	f.RevisionGuessed = o.Revisions.guesses(m.Revision())
	if !o.Revisions.Exact {
		m.BeginAt(begin)
	}
	if err := compact(m, o); err != nil {
		return base, err
	}
	base, err = cluster.Claim(m)
	kv := m.View().KV
	f.Revision, f.CompactRevision, f.LiveBytes = kv.Revision(), kv.CompactRevision(), kv.LiveBytes()
	f.Keys, f.Leases = kv.Keys(), len(m.Leases())
	f.Users, f.Roles = len(m.View().Auth.Users()), len(m.View().Auth.Roles())
	f.AuthEnabled = m.View().Auth.Enabled
	return base, err
}

// copyTo writes the key space to db, and returns the leases.
func (s *Source) copyTo(db *backend.DB, o Options, r *Snapshot) (leases *lease.Set, err error) {
	err = s.file.Read(func(tx *bbolt.Tx) error {
		if leases, err = lease.Import(tx); err != nil {
			return err
		}
		var rows mvcc.Import
		cursor := tx.Bucket(backend.Key).Cursor()
		k, v := cursor.First()
		// One batch is read while the one before it is written.
		next, last := new(backend.Batch), new(backend.Batch)
		for ended := false; !ended; {
			var read, written error
			o.Together(func() {
				for ; k != nil && next.Bytes() < batchBytes && read == nil; k, v = cursor.Next() {
					read = rows.Add(next, k, v)
				}
			}, func() {
				written = db.Commit(last)
				o.Copied(last.Bytes())
				last.Reset()
			})
			if err := cmp.Or(read, written, o.interrupted()); err != nil {
				return err
			}
			ended = k == nil
			next, last = last, next
		}
		r.EmptyRows = rows.Empty
		if err := rows.End(last, tx); err != nil {
			return err
		}
		o.Copied(last.Bytes())
		return db.Commit(last)
	})
	return leases, err
}

// compact ends the compaction that the state is at. A file in which it had only begun would leave it to whoever restores a snapshot
// of the new cluster.
func compact(m *apply.Machine, o Options) error {
	for !m.CompactStep() {
		if m.Backlog().Ops < batchDeletes {
			continue
		}
		if err := cmp.Or(m.Flush(), o.interrupted()); err != nil {
			return err
		}
	}
	return nil
}
