package apply

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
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

	db     *backend.DB
	view   *View          // of the state after the entry
	leases int            // that there are then
	rows   *mvcc.Sealed   // nil once they are in the batch
	batch  *backend.Batch // the machine's, nil if the file has everything already
}

// Backlog is how much the next Seal takes.
type Backlog struct {
	Ops, Bytes int
	Entries    uint64
	// RemovedBytes is the size of the compacted rows that the flush deletes. Bytes counts only their keys.
	RemovedBytes int
	// RewrittenBytes estimates how much the flush writes to delete these rows.
	RewrittenBytes int
}

// Pending reports whether the next Seal has anything to take.
func (m *Machine) Pending() bool { return m.index != m.sealed || m.freshOps() > 0 }

func (m *Machine) freshOps() int { return m.kv.FreshOps() + m.leases.Fresh() }

// Backlog returns how much has come since the last Seal.
func (m *Machine) Backlog() Backlog {
	return Backlog{Ops: m.freshOps(), Bytes: m.kv.FreshBytes(), Entries: m.index - m.sealed,
		RemovedBytes: m.removedBytes, RewrittenBytes: m.kv.RewrittenBytes()}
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
	m.sealed, m.removedBytes = m.index, 0
	return f
}

// Commit writes the flush to the file and returns once it is durable. After env.ErrNoSpace nothing is written, and it may be
// tried again.
func (f *Flush) Commit() error {
	if f.batch == nil {
		return nil
	}
	if f.rows != nil {
		f.rows.AddTo(f.batch)
		f.rows = nil
	}
	return f.db.Commit(f.batch)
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
	switch {
	case errors.Is(err, env.ErrNoSpace):
		m.kv.NotFlushed()
		m.notSaved()
		m.sealed = m.durable
	case err == nil:
		m.kv.Flushed()
		m.saved()
		m.durable = f.Index
		m.publish() // lets go of the overlay
		return nil
	}
	err = fmt.Errorf("flush up to entry %d: %w", f.Index, err)
	if !errors.Is(err, env.ErrNoSpace) {
		m.err = err
	}
	return err
}

// Flush does all three steps at once.
func (m *Machine) Flush() error {
	f, err := m.Seal()
	if err != nil {
		return err
	}
	return m.Flushed(f, f.Commit())
}
