// Package recovery makes the data of one member the start of a new cluster, for when a majority of the old one is gone
// for good.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// What is kept is what this member would lead with, had it been elected: its state, and every entry of its log, committed
// or not, up to the first that cannot be read. No entry among them that was acknowledged is lost thereby, and one that was
// not may take effect, which is what its client was told to expect. What others acknowledged beyond this log is lost, and
// cannot be known. A [Scope] can give up more.
//
// The new cluster has another cluster id, member id and incarnation, drawn at random, so that members of the old one
// and the new one refuse each other in the first words they exchange. Its log begins after the last entry that was kept,
// with that entry's index and term. If [Source.MayLackWrites], the caller raises the revision with Options.Revision, so that the
// revisions of lost writes are not issued again. The new cluster fences the old one: see package fencefile.
//
// The old directory is only read. The new one is written somewhere else, identity last: without it no server starts on
// what an interruption leaves.
package recovery

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/fencefile"
	"github.com/quorumkv/quorumkv/internal/wire/refusedfile"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/internal/readerr"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// Plan says what a recovery keeps and what it gives up. Ids are hexadecimal.
type Plan struct {
	ClusterID string `json:"clusterID"`
	Member    Member `json:"member"`
	// Learner is set if the member had no vote, so that no write has waited for it.
	Learner bool `json:"learner,omitempty"`
	// Removed is set if the member was removed from the old cluster. Nobody may know its name any more.
	Removed bool `json:"removed,omitempty"`
	// Refused is the reason why other members refused this directory, if they did. It then does not hold their data.
	Refused string `json:"refused,omitempty"`
	// Dropped are the other members.
	Dropped []Member `json:"droppedMembers"`

	// Index and Term are of the last entry that is kept, and Revision to Leases what the store holds after it.
	Index           uint64 `json:"index"`
	Term            uint64 `json:"term"`
	Revision        int64  `json:"revision"`
	CompactRevision int64  `json:"compactRevision"`
	Keys            int    `json:"keys"`
	Leases          int    `json:"leases"`
	// Alarms are dropped: they are those of former members.
	Alarms int `json:"droppedAlarms"`

	// Applied is the index up to which the state file has what is kept. Entries behind it come from the log.
	Applied uint64 `json:"appliedIndex"`
	// Fallback names the state that is used because the current one is lost. It has passed the full check, and the WAL continues it.
	Fallback string `json:"fallbackState,omitempty"`
	// Uncertain are the entries that are kept though nothing here proves that they were committed.
	Uncertain *Range `json:"uncommitted,omitempty"`
	// Damaged are the entries that this log held and that cannot be read; they are lost, and all behind them. Reason says
	// what is wrong with the log.
	Damaged *Range `json:"damaged,omitempty"`
	Reason  string `json:"damage,omitempty"`
	// CutOff is a write at the log's end that cannot be read and is not kept. A crash leaves such a thing, and then it was
	// never acknowledged; so does a disk that lost the log's last write.
	CutOff string `json:"cutOff,omitempty"`
	// Omitted are the intact entries that are not replayed. They can include acknowledged writes.
	Omitted *Range `json:"omitted,omitempty"`
	// CorruptRows are the rows of the state file that a salvage omits.
	CorruptRows []mvcc.CorruptRow `json:"corruptRows,omitempty"`
	// LostFence says why the new cluster does not fence the clusters that earlier recoveries replaced.
	LostFence string `json:"lostFence,omitempty"`

	// Token is made of all of the above and of whose data it is. Run wants it, so that nobody agrees to anything but what he
	// was shown.
	Token string `json:"token"`
}

// Member is a member of the old cluster.
type Member struct {
	ID       string   `json:"id"`
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
}

// Range is a range of indexes. Last is 0 if the end is not known.
type Range struct {
	First uint64 `json:"firstIndex"`
	Last  uint64 `json:"lastIndex"`
}

var (
	// ErrStateUnusable says that the state of this member cannot be the start of anything.
	ErrStateUnusable = errors.New("the state file cannot be used")
	// ErrNotMember says that the member is none of the cluster that its state describes.
	ErrNotMember = errors.New("not listed in its own cluster's membership")
	// ErrToken says that the token is not that of the plan: the data is not what the plan showed.
	ErrToken = errors.New("the token does not match the current plan")
)

// Source is a data directory to recover from, opened for reading. Its user holds the directory's lock.
type Source struct {
	scope   Scope
	id      wal.Identity
	hard    wal.HardState
	db      *backend.DB
	machine *apply.Machine // with all that is kept applied, and nothing of it written
	log     wal.Inspection
	logErr  error // why none of the WAL can be read
	entries []*raftpb.Entry
	self    apply.Member
	before  []apply.Member // those that the state file has
	fence   fencefile.Fence
	plan    Plan
}

// Scope says what a recovery may give up besides unreadable WAL entries.
type Scope struct {
	// StopBefore, unless it is 0, is the index of the first WAL entry to omit. All later entries are omitted too, because their
	// outcomes can depend on that entry.
	StopBefore uint64
	// Salvage allows omitting the corrupt rows of the key space if no state is intact.
	Salvage bool
}

// Open reads a data directory and plans its recovery. Nothing is changed in it. The error matches ErrStateUnusable if
// there is no whole state, fs.ErrNotExist or wal.ErrIdentityLost if it is not known whose data it is, fs.ErrPermission if
// some of it must not be read.
func Open(fsys env.FS) (*Source, error) { return Scope{}.Open(fsys) }

// Open is the function [Open] within this scope.
func (scope Scope) Open(fsys env.FS) (*Source, error) {
	s := &Source{scope: scope}
	if err := s.open(fsys); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Source) open(fsys env.FS) (err error) {
	if s.id, err = wal.LoadIdentity(fsys); err != nil {
		return err
	}
	if s.plan.Refused, err = refusedfile.Load(fsys, s.id); err != nil {
		return err
	}
	if s.fence, err = fencefile.Load(fsys, s.id.ClusterID); readerr.Inconclusive(err) {
		return err
	} else if err != nil {
		s.plan.LostFence = fmt.Sprintf("cannot read %s: %v. To keep the fence, copy that file from another member first", datadir.Supersedes, err)
	}
	// A hard state that is lost does not matter: votes of the old cluster are none of the new one's.
	copies, err := wal.InspectHardState(fsys)
	if readerr.Inconclusive(err) {
		return err
	}
	if err == nil {
		s.hard, _ = wal.NewestHardState(copies)
	}
	if err := s.openState(fsys); err != nil {
		return err
	}
	s.before = s.machine.View().Members
	applied, term := s.machine.Applied()
	log := s.log
	if s.logErr != nil {
		// A log that is missing or unreadable as a whole is one that is damaged from the state on.
		s.plan.Damaged, s.plan.Reason = &Range{First: applied + 1}, s.logErr.Error()
		log = wal.Inspection{Recovered: wal.Recovered{Base: wal.Snapshot{Index: applied, Term: term}}}
	}
	if term, ok := log.Term(applied); ok && term != s.machine.View().Term {
		if log.Corrupt == nil {
			return fmt.Errorf("%w: it has applied index %d with term %d, but the WAL has term "+
				"%d at that index", ErrStateUnusable, applied,
				s.machine.View().Term, term)
		}
		log.Whole, log.Entries = false, nil
	}
	s.plan.CutOff = log.Torn
	if bad := log.Corrupt; bad != nil && !log.Whole {
		kept := max(applied, log.Base.Index+uint64(len(log.Entries)))
		s.plan.Damaged, s.plan.Reason = &Range{First: kept + 1}, bad.Error()
		if bad.Last > applied {
			s.plan.Damaged.Last = bad.Last
		}
	}
	if err := s.selectEntries(&log, applied); err != nil {
		return err
	}
	if err := s.applyTo(s.machine); err != nil {
		return err
	}
	return s.describe(&log, applied)
}

// describe fills the plan.
func (s *Source) describe(log *wal.Inspection, applied uint64) error {
	view := s.machine.View()
	p := &s.plan
	p.ClusterID = display.PaddedID(s.id.ClusterID)
	p.Dropped = []Member{}
	found := false
	for _, m := range view.Members {
		one := Member{display.PaddedID(m.ID), m.Name, m.PeerURLs}
		if m.ID == s.id.MemberID {
			s.self, p.Member, found = m, one, true
			continue
		}
		p.Dropped = append(p.Dropped, one)
	}
	if !found {
		if !view.Roster.WasRemoved(s.id.MemberID) {
			return fmt.Errorf("member %s of cluster %s: %w", display.PaddedID(s.id.MemberID), p.ClusterID, ErrNotMember)
		}
		s.self, p.Removed = s.formerSelf(), true
		p.Member = Member{display.PaddedID(s.self.ID), s.self.Name, s.self.PeerURLs}
	}
	if (p.Removed || p.Refused != "") && len(s.fence.Clusters) > 0 {
		p.LostFence = "a removed or refused member fences nothing"
	}
	p.Learner = s.self.Learner
	p.Index, p.Term, p.Applied = view.Index, view.Term, applied
	p.Revision, p.CompactRevision = view.KV.Revision(), view.KV.CompactRevision()
	p.Keys, p.Leases, p.Alarms = view.KV.Keys(), len(s.machine.Leases()), len(view.Alarms)
	if known := max(applied, log.CommitHint); known < p.Index {
		p.Uncertain = &Range{known + 1, p.Index}
	}
	token, err := s.token(view.HistoryHash)
	p.Token = token
	return err
}

// formerSelf is what is known of a member that was removed: what the state file has, if it does not have the removal yet, or what the
// member was founded as.
func (s *Source) formerSelf() apply.Member {
	founders, err := apply.DecodeMembers(s.id.Bootstrap)
	if err != nil {
		founders = nil // the member is known by its id
	}
	for _, m := range slices.Concat(s.before, founders) {
		if m.ID == s.id.MemberID {
			return m
		}
	}
	return apply.Member{ID: s.id.MemberID, PeerURLs: []string{}}
}

// token is a short hash of the plan, of whose data it is and of all that was ever applied to it.
func (s *Source) token(history uint64) (string, error) {
	b, err := json.Marshal(struct {
		Plan        Plan
		Incarnation [16]byte
		History     uint64
	}{s.plan, s.id.Incarnation, history})
	if err != nil {
		return "", fmt.Errorf("encode plan: %w", err)
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:5]), nil
}

// Plan returns the plan. It must not be changed.
func (s *Source) Plan() Plan { return s.plan }

// MayLackWrites reports whether the old cluster may have acknowledged writes that the plan does not keep. It ignores Plan.CutOff, which
// an ordinary crash leaves too.
func (s *Source) MayLackWrites() bool {
	p := s.plan
	othersWrote := s.Former().HasOtherVoters() || p.Removed || p.Refused != ""
	omitsData := p.Damaged != nil || p.Omitted != nil || len(p.CorruptRows) > 0
	return othersWrote || omitsData
}

// Members returns the members of the old cluster as of the last entry that is kept.
func (s *Source) Members() []apply.Member { return s.machine.View().Members }

// Close lets go of the files.
func (s *Source) Close() error {
	if s.db == nil {
		return nil
	}
	return s.db.Close()
}
