// Package etcddir reads the data directory of a stopped etcd 3.4 to 3.7, and converts it into QuorumKV's state.
//
// etcd acknowledges a write once it is in the WAL, and commits its database file only every 100 ms. The database alone can therefore lack
// acknowledged writes. [Dir.Convert] copies the database and replays every WAL entry after the database's consistent index, committed or
// not, as the member would if it were elected. Where the outcome that an entry had in etcd cannot be determined, the conversion is refused.
//
// The package never changes etcd's files. Its caller keeps etcd away by holding a shared flock on the database file. The lock must not be
// exclusive, because bbolt takes a shared one during the conversion.
package etcddir

import (
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// Files are the directories with etcd's files. Other files in them are ignored.
type Files struct {
	// Snap has the files *.snap, and DB has the file "db". In etcd's layout both are member/snap.
	Snap, DB env.FS
	// WAL has the files *.wal. It is nil if there is only a database file.
	WAL env.FS
}

// Position identifies an entry of the Raft log.
type Position struct{ Term, Index uint64 }

// Summary describes the Raft state of an etcd member.
type Summary struct {
	// ClusterID and MemberID are 0 if there is only a database file.
	ClusterID, MemberID uint64
	// Voters are sorted by ID, and reflect the committed membership changes. Their names and client URLs can differ between members.
	Voters []apply.Member
	// Term is the member's current term.
	Term uint64
	// Last is the last entry of the log, and Commit the last entry that the member knew to be committed.
	Last, Commit Position
	// CommitSum is the checksum of the entry at Commit, which is equal on all members that have the entry. It is 0 if the member received
	// the entry only as part of a snapshot.
	CommitSum uint32
	// RestoreHash is [convert.RestoreHash] if the directory was restored from a snapshot and its log has not grown since. Otherwise it is nil.
	RestoreHash []byte
}

// Dir is an open data directory of etcd. It is not safe for concurrent use.
type Dir struct {
	db      *database
	log     *raftLog // nil if there is only a database file
	members membership
	summary Summary
}

// Open reads and verifies all of etcd's files, and keeps them open. It refuses corruption, an unsupported version and a CORRUPT alarm.
func Open(f Files) (*Dir, error) {
	d := new(Dir)
	if err := d.open(f); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *Dir) open(f Files) (err error) {
	if d.db, err = openDatabase(f.DB); err != nil {
		return err
	}
	if f.WAL == nil {
		return d.db.check(true)
	}
	if d.log, err = openLog(f.WAL); err != nil {
		return err
	}
	if err := d.log.finish(d.db.index); err != nil {
		return err
	}
	restored := d.log.onlyRestored()
	if err := d.db.check(restored); err != nil {
		return err
	}
	s := &d.summary
	s.ClusterID, s.MemberID, s.Last = d.log.clusterID, d.log.memberID, d.log.last()
	s.Term = max(d.log.term, s.Last.Term)
	s.Commit.Index = max(d.log.commit, d.log.lastSnapshot().Index)
	if d.checkDatabasePosition() == nil { // etcd does not sync its commit index, so the database can be ahead of it
		s.Commit.Index = max(s.Commit.Index, d.db.index)
	}
	s.Commit.Term, _ = d.log.termAt(s.Commit.Index)
	if s.CommitSum, err = d.log.checksum(s.Commit.Index); err != nil {
		return err
	}
	if d.members, err = readMembership(f.Snap, d.log, d.db, s.Commit.Index); err != nil {
		return err
	}
	s.Voters = d.members.list(false)
	if restored {
		if s.RestoreHash, err = convert.RestoreHash(d.db.file, 0); err != nil {
			return fmt.Errorf("read etcd's database: %w", err)
		}
	}
	return nil
}

// Summary returns the member's Raft state.
func (d *Dir) Summary() Summary { return d.summary }

// Has reports whether the log has the entry that another member's [Summary] names as Commit and CommitSum. If either member knows the entry
// only from a snapshot, the position decides.
func (d *Dir) Has(p Position, sum uint32) bool {
	if d.log == nil {
		return false
	}
	if term, ok := d.log.termAt(p.Index); !ok || term != p.Term {
		return false
	}
	own, err := d.log.checksum(p.Index)
	return err == nil && (own == sum || own == 0 || sum == 0)
}

// Bytes estimates how much Convert writes.
func (d *Dir) Bytes() int64 {
	content := d.db.rowBytes
	if d.log != nil {
		content += d.log.bytesAfter(d.db.index)
	}
	return content + content/4 // pages are not full
}

// Close closes etcd's files.
func (d *Dir) Close() error {
	var errs []error
	if d.db != nil {
		errs = append(errs, d.db.file.Close())
	}
	if d.log != nil {
		errs = append(errs, d.log.close())
	}
	return errors.Join(errs...)
}
