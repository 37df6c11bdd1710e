package convert

import (
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/founding"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// stagedID is the cluster ID of a staged state, which has no members. A state that is still being written has the ID 0.
const stagedID = 1

// Stage converts the file into a durable state in to, which belongs to no cluster until [Claim]. It replaces an earlier state there.
// Options.Rand is not used, and Options.Copied and Options.Together may be nil.
func (s *Source) Stage(to env.FS, o Options) (Founded, error) {
	if o.Copied == nil {
		o.Copied = func(int) {}
	}
	if o.Together == nil {
		o.Together = env.OneByOne
	}
	var f Founded
	_, err := s.makeStates([]env.FS{to}, founding.Cluster{ID: stagedID}, o, &f)
	if errors.As(err, new(*ReplayError)) {
		return f, err
	}
	return f, ofFile(err)
}

// Claim durably assigns a staged state to a cluster, and returns where the WALs of its members begin. It may be repeated, also for
// another cluster, until a member has run on the state.
func Claim(to env.FS, c founding.Cluster, o backend.Options) (base founding.Base, err error) {
	return ClaimRaised(to, c, o, nil)
}

// ClaimRaised is [Claim] for a cluster that begins, with a compacted history, at the revision that raise returns for the state's newest
// revision. If raise is nil, the revision and the history stay.
func ClaimRaised(to env.FS, c founding.Cluster, o backend.Options, raise func(newest int64) (int64, error)) (base founding.Base, err error) {
	db, err := backend.Open(to, datadir.State, o)
	if err != nil {
		return base, fmt.Errorf("open the converted data: %w", err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	state, err := apply.Inspect(db)
	if err == nil && state.ClusterID == 0 {
		err = errors.New("the conversion was not finished")
	}
	if err != nil {
		return base, fmt.Errorf("read the converted data: %w", err)
	}
	m, err := apply.Open(db, state.ClusterID, mvcc.Recent{Rows: -1})
	if err != nil {
		return base, fmt.Errorf("read the converted data: %w", err)
	}
	if raise != nil {
		revision, err := raise(m.Revision())
		if err != nil {
			return base, err
		}
		m.BeginAt(revision)
	}
	return c.Claim(m)
}
