package apply

import (
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/lease"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// View is the state after one entry. It never changes and may be read from any goroutine.
type View struct {
	KV          *mvcc.View
	Index, Term uint64
	HistoryHash uint64
	// Members is in order of ids. It must not be changed.
	Members []Member
	// Alarms is in order of types and members. It must not be changed.
	Alarms []Alarm
	// Check is the newest comparison of the members' histories.
	Check *Check
	// Roster says more of the members.
	Roster *Roster
	// Auth has the users and roles. It is never nil: a cluster without users has [auth.New].
	Auth *auth.State
	// Leases has the leases and their keys.
	Leases *lease.View

	// UnflushedBytes is the size of the new rows that the state file lacks, and UnflushedTombstoneBytes the part that deletions have added.
	UnflushedBytes, UnflushedTombstoneBytes int

	tokenKeys []tokenKey

	of *Machine
}

// Of tells whether the view shows the state of m, and not of one that was in its place before or after.
func (v *View) Of(m *Machine) bool { return v.of == m }

// Contradicts reports whether v cannot have the same history as a view of the same or a lower index. False proves nothing, because hashes can
// be compared only at equal indexes.
func (v *View) Contradicts(earlier *View) bool {
	return v.KV.Revision() < earlier.KV.Revision() || v.KV.CompactRevision() < earlier.KV.CompactRevision() ||
		v.Index == earlier.Index && v.HistoryHash != earlier.HistoryHash ||
		v.Check.Index == earlier.Check.Index && v.Check.Hash != earlier.Check.Hash
}

func (m *Machine) publish() {
	m.view = &View{
		KV:          m.kv.View(),
		Index:       m.index,
		Term:        m.term,
		HistoryHash: m.history.sum,
		of:          m,
	}
	_, m.view.UnflushedBytes = m.kv.Unflushed()
	m.view.UnflushedTombstoneBytes = m.kv.UnflushedTombstoneBytes()
	for _, p := range m.parts() {
		p.show(m.view)
	}
}
