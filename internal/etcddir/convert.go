package etcddir

import (
	"errors"
	"fmt"
	"io"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// Convert stages the member's data in to, as [convert.Source.Stage] does: with exact revisions, and with the WAL replayed. The applied index
// and the term continue from Summary.Last. It overrides o.Revisions and o.Log.
func (d *Dir) Convert(to env.FS, o convert.Options) (convert.Founded, error) {
	o.Revisions, o.Log = convert.Revisions{Exact: true}, nil
	if o.Interrupted == nil {
		o.Interrupted = func() error { return nil }
	}
	if d.log != nil {
		o.Log = tail{d, o.Interrupted}
	}
	if err := d.CheckReplay(o.Interrupted); err != nil {
		return convert.Founded{}, err
	}
	source, err := convert.Open(interruptibleFile{d.db.file, d.db.path, o.Interrupted}, d.db.size, true, func(int) {})
	if err != nil {
		return convert.Founded{}, explain(err)
	}
	founded, err := source.Stage(to, o)
	return founded, errors.Join(d.correctAdvice(explain(err)), source.Close())
}

// CheckReplay makes the checks of Convert that do not need the keys. It stops with the first error that interrupted returns.
func (d *Dir) CheckReplay(interrupted func() error) error {
	if d.log == nil {
		return nil
	}
	err := d.checkDatabasePosition()
	if err == nil {
		err = tail{d, interrupted}.check()
	}
	return d.correctAdvice(explain(err))
}

// correctAdvice replaces the advice to start etcd if etcd cannot start: its database is behind its last snapshot, and it has not received
// a database for that snapshot.
func (d *Dir) correctAdvice(err error) error {
	r, ok := errors.AsType[refusal](err)
	if !ok || r.reason != ErrReplay || d.db.index >= d.log.lastSnapshot().Index {
		return err
	}
	if received, _ := env.Exists(d.snap, fmt.Sprintf("%016x.snap.db", d.log.lastSnapshot().Index)); !received {
		r.advice = "etcd cannot start on this directory either, because its database is behind its last snapshot. " + adviceCorrupt
	}
	return r
}

// interruptibleFile is a convert.File whose reads fail once the conversion is interrupted.
type interruptibleFile struct {
	file        io.ReaderAt
	path        string
	interrupted func() error
}

func (f interruptibleFile) Name() string { return f.path }

func (f interruptibleFile) ReadAt(p []byte, offset int64) (int, error) {
	if err := f.interrupted(); err != nil {
		return 0, err
	}
	return f.file.ReadAt(p, offset)
}

// explain adds advice to an error of the conversion.
func explain(err error) error {
	var replay *convert.ReplayError
	switch {
	case errors.As(err, &replay) && errors.Is(err, apply.ErrOldProof):
		return refuse(ErrReplay, adviceRestart, "entry %d is a write with an outdated auth token, which etcd may have rejected", replay.Index)
	case errors.As(err, &replay) && (errors.Is(err, apply.ErrPermissionDenied) || errors.Is(err, apply.ErrNoName)):
		return refuse(ErrReplay, adviceRestart, "entry %d is a write without permission, which some versions of etcd accept", replay.Index)
	case errors.Is(err, convert.ErrLostLease):
		return refuse(ErrReplay, adviceRestart, "%v", err)
	case errors.Is(err, backend.ErrBusy):
		return fmt.Errorf("open etcd's database: %w\nStop etcd, and start QuorumKV again", err)
	case convert.IsContent(err):
		return corrupt("the database cannot be converted: %v", err)
	}
	return err
}

// checkDatabasePosition checks that the log continues where the database ends.
func (d *Dir) checkDatabasePosition() error {
	const advice = "This can follow a crash, and etcd then repairs it. " + adviceRestart +
		" If etcd does not start, replace this member, or restore a snapshot if it is the only member."
	db, snapshot, last := d.db, d.log.lastSnapshot(), d.log.last()
	switch term, _ := d.log.termAt(db.index); {
	case db.index < snapshot.Index && d.log.firstMissing(db.index) != 0:
		return refuse(ErrReplay, advice, "the database ends at entry %d, before the last snapshot at entry %d", db.index, snapshot.Index)
	case db.index > last.Index:
		return refuse(ErrReplay, advice, "the database ends at entry %d, after the WAL's last entry %d", db.index, last.Index)
	case db.term != 0 && db.term != term && minorOf(db.clusterVersion) >= 5 && term != 1: // etcd 3.4 leaves the term as it finds it
		return refuse(ErrReplay, advice, "entry %d has term %d in the database and term %d in the WAL", db.index, db.term, term)
	}
	return nil
}

// tail is the part of the log after the database's consistent index. Open and checkDatabasePosition have checked that it has no gap.
type tail struct {
	*Dir
	interrupted func() error
}

// interruptEntries is the number of entries between two calls of interrupted.
const interruptEntries = 1024

func (t tail) requests(visit func(index uint64, r *pb.InternalRaftRequest) error) error {
	return t.log.each(t.db.index+1, math.MaxUint64, func(e entry) error {
		if e.Index%interruptEntries == 0 {
			if err := t.interrupted(); err != nil {
				return err
			}
		}
		r, err := parseRequest(e)
		if r == nil {
			return err
		}
		return visit(e.Index, r)
	})
}

// check refuses requests whose outcome in etcd is not certain. It runs before the database is copied. The permissions for the keys of
// a lease depend on the state, and are checked during the replay.
func (t tail) check() error {
	users, err := t.db.authState()
	if err != nil {
		return err
	}
	noSpace, growing := t.db.alarms[pb.AlarmType_NOSPACE], uint64(0)
	err = t.requests(func(index uint64, r *pb.InternalRaftRequest) error {
		switch {
		case isKeyOrLeaseRequest(r):
			if growing == 0 && apply.Grows(r) {
				growing = index
			}
			if write := asWrite(r); write != nil && write.LeaseRevoke == nil {
				if err := apply.Authorize(users, write); err != nil {
					return &convert.ReplayError{Index: index, Err: err}
				}
			}
		case r.Alarm != nil:
			if r.Alarm.GetAction() == pb.AlarmRequest_ACTIVATE && r.Alarm.GetAlarm() == pb.AlarmType_CORRUPT {
				return errCorruptAlarm
			}
			// A deactivation counts too: the database of etcd 3.4 can reflect it without a higher consistent index.
			noSpace = noSpace || r.Alarm.GetAction() != pb.AlarmRequest_GET && r.Alarm.GetAlarm() == pb.AlarmType_NOSPACE
		case r.AuthEnable != nil && t.db.authEnabled: // it changes nothing
		case changesAuth(r):
			return refuse(ErrReplay, adviceRestart, "entry %d changes users, roles or authentication, and may not be in the database", index)
		case !isIrrelevant(r):
			return unknownRequest(index)
		}
		return nil
	})
	if err == nil && noSpace && growing != 0 {
		return refuse(ErrReplay, "Start etcd, free space or raise --quota-backend-bytes, run `etcdctl alarm disarm`, "+adviceDrain,
			"the cluster had a NOSPACE alarm, so etcd may have rejected the write in entry %d", growing)
	}
	return err
}

// Each implements [convert.Log].
func (t tail) Each(visit func(index uint64, r *pb.InternalRaftRequest) error) error {
	return t.requests(func(index uint64, r *pb.InternalRaftRequest) error {
		if write := asWrite(r); write != nil {
			return visit(index, write)
		}
		return nil
	})
}

// Last implements [convert.Log].
func (t tail) Last() (index, term uint64) { return t.summary.Last.Index, t.summary.Last.Term }
