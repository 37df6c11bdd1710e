package raftnode

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/raftnode/leases"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

const stateDir = datadir.State

// stateStore owns the state file and the state machine on it. It opens, flushes (flush.go), replaces and closes the file. Other types use
// db and machine only in jobs on the apply lane, or before raft starts, and never assign them.
//
// Invariants:
//
//   - The file holds the state at exactly one applied index, durable. The WAL has all later entries, so a crash only costs a replay.
//   - At most one flush runs at a time. The file is closed or replaced only between flushes, after its readers have released their pins.
//   - The identity file has a format level before the state file has data of that level.
type stateStore struct {
	*replica
	host interface {
		phase() phase
		applyCommitted()
		flushEnded(*apply.View, error)
		resumeAfterFlush()
	}
	lane      env.Lane // the apply lane
	flushLane env.Lane
	space     *diskSpace
	exports   *exporter       // pins the file for clients
	sender    *snapshotSender // pins the file for peers

	// These fields belong to the apply lane.
	db          *backend.DB    // nil while there is no state
	machine     *apply.Machine // likewise
	dirIdentity wal.Identity   // the content of the identity file
	retryAt     time.Duration  // no flush starts before this time, because the last one found the disk full

	// These fields belong to the loop.
	fileStats
	flushState
}

// fileStats describes the state file as of the last flush or installation.
type fileStats struct {
	durable uint64 // the applied index in the file
	size    int64  // in bytes
	inUse   int64  // the bytes that hold data
	pending int64  // the free bytes that readers keep from being reused
	holes   int64  // the free bytes that occupy no disk space
}

// openedState is what the loop needs to start using a state; see Node.useState.
type openedState struct {
	view   *apply.View
	leases *leases.Table
	file   fileStats
}

var errReplayTooLarge = errors.New("the entries after the snapshot do not fit into memory")

// install makes a staged snapshot the state, and applies replay to it. It waits for the queued applies, the current flush and the readers.
// After env.ErrNoSpace or errReplayTooLarge the state is unchanged. If the replay fails, done gets only the snapshot's view.
func (s *stateStore) install(st *staged, replay []*raftpb.Entry, done func(openedState, error)) {
	var state openedState
	s.afterReaders(func() {
		s.do(s.lane, func() error {
			state.view = st.machine.View()
			replayErr := s.replayOnto(st, replay)
			if errors.Is(replayErr, errReplayTooLarge) {
				return replayErr
			}
			if err := s.replace(st); err != nil {
				return err
			}
			if replayErr != nil { // only now, because the caller quarantines the current file
				return replayErr
			}
			state = s.describe(st.meta.Index)
			return nil
		}, func(err error) {
			if err == nil {
				s.size, s.inUse, s.holes = state.file.size, state.file.inUse, state.file.holes
			}
			done(state, err)
		})
	})
}

// adopt takes over the durable index of a state that the node has started to use.
func (s *stateStore) adopt(state openedState) { s.fileStats = state.file }

// afterReaders runs f when f may close the file. Otherwise the apply lane would block until the snap lane has released the streams' pins.
// Clients release the pins of exports by themselves.
func (s *stateStore) afterReaders(f func()) {
	s.afterFlush(func() {
		if s.sender.pinsState() {
			s.sender.abortStreams()
			s.sender.awaitPins(func(error) { s.afterReaders(f) })
			return
		}
		s.exports.recallAll(ErrExportState)
		f()
	})
}

// evictReaders ends all exports and snapshot streams.
func (s *stateStore) evictReaders(why error) {
	s.exports.recallAll(why)
	s.sender.abortStreams()
}

// reusable returns the bytes that commits can write without taking disk space. If pinned is set, it leaves out the pages that readers hold.
func (s *stateStore) reusable(pinned bool) uint64 {
	bytes := int64(s.freePageBytes())
	if pinned {
		bytes -= s.pending
	}
	if bytes < minReusable {
		return 0
	}
	return uint64(bytes)
}

// freePageBytes returns the disk space that the free pages occupy.
func (s *stateStore) freePageBytes() uint64 { return uint64(max(0, s.size-s.inUse-s.holes)) }

func (s *stateStore) fileBytes() int64 { return s.size }

func (s *stateStore) pinned() bool { return len(s.exports.active) > 0 || s.sender.pinsState() }

// currentFile calls done with the file that the node serves from, or with nil while the node has no usable state.
func (s *stateStore) currentFile(done func(*backend.DB)) {
	var db *backend.DB
	s.do(s.lane, func() error {
		db = s.db
		return nil
	}, func(error) {
		if s.host.phase() != running {
			db = nil
		}
		done(db)
	})
}

// scrubIdentity checks the identity file, and rewrites it if it is corrupt.
func (s *stateStore) scrubIdentity(done func(damage, err error)) {
	var damage error
	s.do(s.lane, func() error {
		return ballast.Spend(s.env.FS, func() (err error) {
			damage, err = wal.MendIdentity(s.env.FS, s.dirIdentity)
			return err
		})
	}, func(err error) { done(damage, err) })
}

// finalFlush spares the next start a replay.
func (s *stateStore) finalFlush(done func(error)) {
	if s.view == nil { // nothing was applied
		done(nil)
		return
	}
	s.startFlush(nil, func(err error) { done(unlessRecoverable(err)) })
}

// close closes the file after all queued jobs.
func (s *stateStore) close(done func(error)) {
	s.lane.Do(s.closeFile, func(err error) { done(unlessRecoverable(err)) })
}

// unlessRecoverable drops the errors from which the next start recovers: it replays the WAL, or rebuilds a corrupt state.
func unlessRecoverable(err error) error {
	if errors.Is(err, env.ErrNoSpace) || errors.Is(err, backend.ErrDamaged) {
		return nil
	}
	return err
}

// The remaining methods block. They run on the apply lane, or before raft starts.

// survey reads and verifies the whole file without writing to it. With insist, it also tries a file that earlier starts crashed on.
func (s *stateStore) survey(insist bool) (*backend.Surveyed, error) {
	o := s.cfg.Backend
	o.Insist = insist
	quarantine := ""
	o.Recheck = func(reason string) bool { // the survey is a full check, which outweighs the verdict of an earlier process
		quarantine = reason
		return apply.Recheckable(reason)
	}
	var m *apply.Machine
	file, err := backend.Survey(s.env.FS, stateDir, o, func(db *backend.DB) (err error) {
		m, err = s.openMachine(db)
		return err
	})
	if err != nil {
		return nil, err
	}
	if quarantine != "" {
		s.logger.Warn("quarantined state file passed a full check and is used again", "quarantined-for", quarantine)
	}
	s.db, s.machine = file.DB(), m
	return file, nil
}

// open makes the surveyed file writable. For listFree see [backend.Surveyed.Open].
func (s *stateStore) open(file *backend.Surveyed, listFree bool) error {
	err := file.Open(listFree)
	if err != nil {
		s.db, s.machine = nil, nil
	}
	return err
}

// createInitial creates the state that precedes the cluster's first entry.
func (s *stateStore) createInitial(members []apply.Member) (err error) {
	if s.db, err = backend.Create(s.env.FS, stateDir, s.cfg.Backend, apply.InitialBatch(s.identity.ClusterID, members)); err != nil {
		return fmt.Errorf("rebuild state: %w", err)
	}
	s.machine, err = s.openMachine(s.db)
	return err
}

// replayOnto applies the entries that follow a staged snapshot in memory, unless an earlier attempt to install it has done so.
func (s *stateStore) replayOnto(st *staged, entries []*raftpb.Entry) error {
	last := st.meta.Index + uint64(len(entries))
	if st.machine.View().Index >= last {
		return nil
	}
	out, err := st.machine.ApplyWithin(entries, apply.RequestID{}, limitWithoutFlush(s.cfg.Memory)) // their clients already have responses
	if err != nil {
		return fmt.Errorf("replay the log up to index %d: %w", last, err)
	}
	if out.View.Index < last {
		return errReplayTooLarge
	}
	return nil
}

// replace switches to the file of a staged snapshot. Changes that are not flushed yet are dropped with the old file.
func (s *stateStore) replace(st *staged) error {
	if err := s.raiseLevel(st.machine); err != nil {
		return err
	}
	if err := s.closeFile(); err != nil && !errors.Is(err, backend.ErrDamaged) {
		return fmt.Errorf("close state: %w", err)
	}
	s.db = nil
	db, err := st.gen.Switch()
	if errors.Is(err, env.ErrNoSpace) { // both files are closed now, so the caller must not retry
		err = errors.New(err.Error())
	}
	if err != nil {
		return fmt.Errorf("switch to the snapshot at index %d: %w", st.meta.Index, err)
	}
	s.db, s.machine = db, st.machine
	return nil
}

// raiseLevel marks the data directory with the format level of m, so that older builds refuse it instead of reporting corruption.
func (s *stateStore) raiseLevel(m *apply.Machine) error {
	next := s.dirIdentity
	if next.Level = m.View().Roster.Level; next.Level <= s.dirIdentity.Level {
		return nil
	}
	if err := ballast.Spend(s.env.FS, func() error { return wal.RaiseIdentity(s.env.FS, next) }); err != nil {
		return fmt.Errorf("upgrade the format level of the data directory: %w", err)
	}
	s.dirIdentity = next
	return nil
}

// index returns the last index that the state machine has applied, or 0 if there is no state.
func (s *stateStore) index() (applied uint64) {
	if s.machine != nil {
		applied, _ = s.machine.Applied()
	}
	return applied
}

// unapplied drops the entries that the state already has, because it came from a snapshot.
func (s *stateStore) unapplied(entries []*raftpb.Entry) []*raftpb.Entry {
	for applied := s.index(); len(entries) > 0 && entries[0].GetIndex() <= applied; {
		entries = entries[1:]
	}
	return entries
}

func (s *stateStore) describe(durable uint64) openedState {
	return openedState{view: s.machine.View(), leases: leases.NewTable(s.machine.Leases()), file: s.measure(durable)}
}

func (s *stateStore) measure(durable uint64) fileStats {
	return fileStats{durable: durable, size: s.db.Size(), inUse: s.db.InUse(), pending: s.db.Pending(), holes: s.db.Holes()}
}

// drop closes the file without a flush, and leaves the node without a state.
func (s *stateStore) drop() error {
	err := s.closeFile()
	s.db, s.machine = nil, nil
	return err
}

func (s *stateStore) closeFile() error {
	if s.db == nil {
		return nil
	}
	return s.db.Close()
}
