package apply

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// A flush makes durable what was applied, in one transaction, while further entries are applied. [Machine.Seal] collects what the
// file lacks, [Flush.Commit] writes it, and [Machine.Flushed] ends the flush. Only Commit waits for the disk, and another goroutine
// may call it. One flush is under way at a time.

// Flush is everything up to an entry that the file lacks.
type Flush struct {
	// Index and Term are those of the entry, ConfState is raft's configuration after it.
	Index, Term uint64
	ConfState   *raftpb.ConfState
	// Removal describes the compacted rows in the last attempt to commit. ShortOfSpace says that an attempt with such rows found the disk full.
	Removal      backend.Removal
	ShortOfSpace bool

	limit  removalLimit
	db     *backend.DB
	view   *View          // of the state after the entry
	leases int            // that there are then
	rows   *mvcc.Sealed   // nil if batch is
	batch  *backend.Batch // the machine's, nil if the file has everything already
}

// Backlog is how much the next Seal takes.
type Backlog struct {
	Ops, Bytes int
	Entries    uint64
	// RemovedBytes is the size of the compacted rows that the flush deletes. Bytes counts only their keys.
	RemovedBytes int
	// Postponed is the number of compacted rows that the last commit has left to the next one. The other fields do not count them.
	Postponed int
	// RemovalOverdue says that writes must slow down, or the commits would not keep up with the compactions.
	RemovalOverdue bool
}

// Pending reports whether the next Seal has anything to take.
func (m *Machine) Pending() bool { return m.index != m.sealed || m.freshOps() > 0 || m.postponed() > 0 }

func (m *Machine) freshOps() int { return m.kv.FreshOps() + m.leases.Fresh() }

// Backlog returns how much has come since the last Seal.
func (m *Machine) Backlog() Backlog {
	return Backlog{Ops: m.freshOps(), Bytes: m.kv.FreshBytes() + m.auth.rows.bytes, Entries: m.index - m.sealed,
		RemovedBytes: m.removedBytes, Postponed: m.postponed(), RemovalOverdue: m.overdue}
}

// backlogsInMemory is how many times the limit of [Machine.ApplyWithin] may be unflushed before every entry waits. The flush under way and
// the next flush may each hold the limit, and the batches of entries that exceed it add less than another. So entries that store only what
// they carry are still applied during a flush.
const backlogsInMemory = 3

// waitsForFlush reports whether the next entry has to wait for a flush. The size of an entry says nothing about what it stores: it may be
// compressed, store existing values again, or change a large role. So this measures what the entries before it have left in memory.
//
// A single delete can take most of the memory, and therefore waits sooner. The tombstones of the largest delete do not delay other
// entries. All further tombstones do, so the bound holds even for a delete that deletesSeveral does not foresee.
func (m *Machine) waitsForFlush(e *raftpb.Entry, limit *Backlog) bool {
	rows, bytes := m.kv.Unflushed()
	bytes += m.auth.rows.bytes + m.auth.taken.bytes
	reached := rows >= limit.Ops || bytes >= limit.Bytes
	full := bytes-max(m.largestDelete.fresh, m.largestDelete.sealed) >= backlogsInMemory*limit.Bytes
	if waits := full || reached && m.deletesSeveral(e); !waits {
		return false
	}
	// The caller starts a flush if Backlog has reached the limit. Otherwise the entry would wait forever.
	fresh := m.Backlog()
	invariant.Check(m.flushing || fresh.Ops >= limit.Ops || fresh.Bytes >= limit.Bytes,
		"entry %d waits for a flush that is not due: backlog %+v, limit %+v", e.GetIndex(), fresh, *limit)
	return true
}

// Seal begins a flush of everything applied so far.
func (m *Machine) Seal() (*Flush, error) {
	if m.err != nil {
		return nil, m.err
	}
	if !m.Pending() {
		return m.flush(), nil
	}
	return m.seal(), nil
}

// flush returns a flush that has nothing to write yet.
func (m *Machine) flush() *Flush {
	return &Flush{Index: m.index, Term: m.term, ConfState: m.conf.get(), db: m.db, view: m.view, leases: m.leases.Len()}
}

func (m *Machine) seal() *Flush {
	f := m.flush()
	m.hash = m.history.sum
	m.save(&m.batch)
	f.rows, f.batch = m.kv.Seal(), &m.batch
	if m.roster.get().Level >= levelCompression {
		f.rows.Compress()
	}
	m.largestDelete.sealed, m.largestDelete.fresh = max(m.largestDelete.sealed, m.largestDelete.fresh), 0
	f.limit, m.flushing = m.removalLimit(), true
	m.sealed, m.removedBytes = m.index, 0
	return f
}

// Flushed ends a flush, whose Commit returned err. After env.ErrNoSpace nothing is lost: the next flush repeats this one. After any
// other error the machine cannot be used any more.
func (m *Machine) Flushed(f *Flush, err error) error {
	if m.err != nil {
		return m.err
	}
	if f.batch == nil {
		return nil
	}
	m.batch.Reset()
	m.flushing = false
	m.settleOwedRows(f)
	switch {
	case errors.Is(err, env.ErrNoSpace):
		m.kv.NotFlushed()
		m.notSaved()
		m.sealed = m.durable
	case err == nil:
		m.kv.Flushed()
		m.saved()
		m.durable = f.Index
		m.largestDelete.sealed = 0
		m.publish() // lets go of the overlay
		return nil
	}
	err = fmt.Errorf("flush up to entry %d: %w", f.Index, err)
	if !errors.Is(err, env.ErrNoSpace) {
		m.err = err
	}
	return err
}

// Flush does all three steps at once, and repeats them until no compacted row is postponed.
func (m *Machine) Flush() error {
	for {
		f, err := m.Seal()
		if err != nil {
			return err
		}
		if err := m.Flushed(f, f.Commit()); err != nil || m.postponed() == 0 {
			return err
		}
	}
}
