package recovery

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/founding"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/snap"
)

// Founded is the cluster that Run has made. Ids are hexadecimal.
type Founded struct {
	ClusterID string `json:"clusterID"`
	MemberID  string `json:"memberID"`
}

// Options say how to make the new directory.
type Options struct {
	Backend backend.Options
	// Rand draws the new ids.
	Rand *rand.Rand
	// Cluster, if it is not nil, is the new cluster, and no IDs are drawn. It must have one member.
	Cluster *founding.Cluster
	// Surveyed says that the caller has found the old cluster without a quorum. Otherwise the fence is pending until the first start.
	Surveyed bool
	// Revision, if it is above the plan's, is the revision at which the new cluster begins. The history before it is compacted.
	Revision int64
	// Copied is called with the bytes of every part of the state that was copied, of [Source.Bytes] in all; it may be nil.
	Copied func(bytes int)
}

// Bytes is the size of the state that Run copies.
func (s *Source) Bytes() int64 { return s.db.Size() }

// Run makes the new cluster's data in the empty directory below to. The error matches ErrToken, and nothing was done, if
// token is not the plan's. A directory that it did not complete has no identity: no server starts on it as a member.
func (s *Source) Run(to env.FS, token string, o Options) (Founded, error) {
	if token != s.plan.Token {
		return Founded{}, fmt.Errorf("%w: got %q, but the plan's token is %q", ErrToken, token, s.plan.Token)
	}
	if len(s.plan.CorruptRows) > 0 && o.Revision <= s.plan.Revision {
		return Founded{}, ErrMustRaise
	}
	self := s.self
	self.Learner = false
	cluster := founding.Draw(o.Rand, []apply.Member{self})
	if o.Cluster != nil {
		cluster = *o.Cluster
	}
	base, err := s.makeState(to, o, cluster)
	if err != nil {
		return Founded{}, fmt.Errorf("create the state file: %w", err)
	}
	if err := s.writeFence(to, cluster.ID, o.Surveyed); err != nil {
		return Founded{}, err
	}
	member := cluster.Members[0].ID
	if err := cluster.Complete(to, member, base, s.hard.Term, o.Rand); err != nil {
		return Founded{}, err
	}
	return Founded{display.PaddedID(cluster.ID), display.PaddedID(member)}, nil
}

// makeState copies the state, brings the copy up to the end of the log and gives it to the new cluster. It returns where
// the new log begins.
func (s *Source) makeState(to env.FS, o Options, cluster founding.Cluster) (base founding.Base, err error) {
	db, err := s.copyState(to, o)
	if err != nil {
		return base, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	m, err := apply.Open(db, s.id.ClusterID, mvcc.Recent{Rows: -1})
	if err != nil {
		return base, err
	}
	if err := s.applyTo(m); err != nil {
		return base, err
	}
	if m.HistoryHash() != s.machine.HistoryHash() {
		return base, fmt.Errorf("the copy has history hash %016x, but the plan was made with %016x",
			m.HistoryHash(), s.machine.HistoryHash())
	}
	if o.Revision > s.plan.Revision {
		m.BeginAt(o.Revision)
	}
	return cluster.Claim(m)
}

// copyState makes the first generation of the new directory out of the state file as it is. The copy goes through a
// snapshot file, so that what arrives is compared with what was read.
func (s *Source) copyState(to env.FS, o Options) (*backend.DB, error) {
	pin, err := s.db.Pin()
	if err != nil {
		return nil, err
	}
	defer pin.Close()
	meta := snap.Meta{Index: s.plan.Index, Term: s.plan.Term}
	w, err := snap.Create(to, datadir.Snap, meta, pin.Size())
	if err != nil {
		return nil, err
	}
	if _, err := pin.WriteTo(counting{w, o.Copied}); err != nil {
		return nil, errors.Join(err, w.Abort())
	}
	if err := w.Finish(); err != nil {
		return nil, err
	}
	r, err := snap.Open(to, datadir.Snap, meta.Index, meta.Term)
	if err != nil {
		return nil, err
	}
	staged, err := backend.Stage(to, datadir.State, o.Backend, r.Content())
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, err
	}
	db, err := staged.Switch()
	if err != nil {
		return nil, err
	}
	if err := snap.Remove(to, datadir.Snap, meta.Index, meta.Term); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// counting tells how many bytes pass.
type counting struct {
	io.Writer
	passed func(bytes int)
}

func (c counting) Write(p []byte) (int, error) {
	n, err := c.Writer.Write(p)
	if c.passed != nil {
		c.passed(n)
	}
	return n, err
}
