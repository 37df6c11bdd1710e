// Package etcddir reads the data directory of etcd 3.4 to 3.7, and converts it into QuorumKV's state.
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

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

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
	// Live is set if etcd is running. The keys are then not read, and the directory can be checked but not converted. A concurrent write
	// can make a check fail, so the caller should repeat a failed check.
	Live bool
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
	// Content is nil if etcd is running.
	Content *Content
	// NoSpace is set if the cluster has a NOSPACE alarm.
	NoSpace bool
	// OlderAuthRules is set if authentication is enabled in a cluster that is older than etcd 3.7.
	OlderAuthRules bool
}

// Dir is an open data directory of etcd. It is not safe for concurrent use.
type Dir struct {
	snap    env.FS
	db      *database
	log     *raftLog // nil if there is only a database file
	members membership
	summary Summary
}

// Open reads and verifies all of etcd's files, and keeps them open. It refuses corruption, an unsupported version and a CORRUPT alarm.
func Open(f Files) (*Dir, error) {
	d := &Dir{snap: f.Snap}
	if err := d.open(f); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// liveReads bounds the attempts to read the database between two commits of a running etcd.
const liveReads = 100

func (d *Dir) open(f Files) (err error) {
	for range liveReads {
		if d.db, err = openDatabase(f.DB, f.Live); !errors.Is(err, errChanged) {
			break
		}
	}
	if err != nil {
		return err
	}
	d.summary = Summary{Content: d.db.content, NoSpace: d.db.alarms[pb.AlarmType_NOSPACE]}
	d.summary.OlderAuthRules = d.db.authEnabled && minorOf(d.db.clusterVersion) < 7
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
	if restored && !f.Live {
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

// Bytes estimates how much Convert writes. If etcd is running, the estimate includes the free pages of its database.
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
