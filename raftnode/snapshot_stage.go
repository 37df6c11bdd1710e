package raftnode

import (
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/wire/buffers"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/snap"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	snapDir = datadir.Snap
	// installBytes is the disk space that staging and installing a snapshot need beside its content.
	installBytes = 1 << 20
)

// staged is a snapshot that has become a complete, verified version of the state file, which is not in use yet.
type staged struct {
	meta    snap.Meta
	gen     *backend.Staged
	machine *apply.Machine // on gen
	// requested is set if this node asked for the snapshot without an offer. raft never sees it.
	requested bool
}

// snapshotSink receives the chunks of a fetch. It belongs to the snap lane.
type snapshotSink struct {
	verifier *snap.Arrival
	state    *backend.Filling // the new version of the state file
}

// discard deletes what was received, unless it has been staged.
func (k *snapshotSink) discard() (err error) {
	if k.state != nil {
		err = k.state.Discard()
	}
	*k = snapshotSink{}
	return err
}

// storeChunk runs on the snap lane.
func (s *snapshotFetcher) storeChunk(f *fetch, c *peerpb.SnapshotChunk) error {
	data, total, k := c.GetData(), int64(c.GetTotal()), &f.sink
	defer buffers.Pool.Put(&data) // see transport.Decode
	if k.state == nil {
		if err := s.openSink(k, f.meta, total); err != nil {
			return err
		}
	}
	if err := k.verifier.Chunk(int64(c.GetOffset()), data); err != nil {
		return err
	}
	_, err := k.state.Write(data)
	return err
}

// openSink creates the new state file if the disk has room for it. It releases the ballast if that makes the difference.
func (s *snapshotFetcher) openSink(k *snapshotSink, m snap.Meta, total int64) (err error) {
	if k.verifier, err = snap.Expect(m, total); err != nil {
		return err
	}
	needed := total + installBytes
	if err := ballast.MakeRoom(s.env.FS, uint64(needed)); err != nil {
		return err
	}
	k.state, err = backend.Fill(s.env.FS, stateDir, s.cfg.Backend, needed)
	return err
}

// stageFetched finishes the verification of a fetch and opens the new state. It runs on the snap lane.
func (s *snapshotFetcher) stageFetched(f *fetch) (*staged, error) {
	content, err := f.sink.verifier.Finish()
	if err != nil {
		return nil, errors.Join(err, f.sink.discard())
	}
	gen, err := f.sink.state.Stage(content)
	f.sink = snapshotSink{}
	if err != nil {
		return nil, asCorruptSnapshot(err)
	}
	return s.openStaged(f.meta, gen)
}

// restage opens the generation that was staged before a crash, if it holds the snapshot m. It runs at boot.
func (s *snapshotFetcher) restage(m snap.Meta) (*staged, error) {
	gen, err := backend.Restage(s.env.FS, stateDir, s.cfg.Backend)
	if err != nil {
		return nil, asCorruptSnapshot(err)
	}
	return s.openStaged(m, gen)
}

// stageFile stages a snapshot that an older build has left in snap/. It runs at boot.
func (s *snapshotFetcher) stageFile(m snap.Meta) (*staged, error) {
	r, err := snap.Open(s.env.FS, snapDir, m.Index, m.Term)
	if err != nil {
		return nil, err
	}
	gen, err := backend.Stage(s.env.FS, stateDir, s.cfg.Backend, r.Content())
	if err = errors.Join(asCorruptSnapshot(err), r.Close()); err != nil {
		return nil, err
	}
	return s.openStaged(m, gen)
}

// openStaged reads and verifies every row of a new state before anything depends on it. It reports bad content as snap.ErrDamaged.
func (s *snapshotFetcher) openStaged(m snap.Meta, gen *backend.Staged) (*staged, error) {
	machine, err := s.openMachine(gen.DB())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %w", snap.ErrDamaged, err), gen.Discard())
	}
	if index, term := machine.Applied(); index != m.Index || term != m.Term {
		return nil, errors.Join(fmt.Errorf("%w: it holds index %d, term %d instead of %d, %d", snap.ErrDamaged, index, term,
			m.Index, m.Term), gen.Discard())
	}
	if err := gen.Finish(); err != nil {
		return nil, errors.Join(asCorruptSnapshot(err), gen.Discard())
	}
	return &staged{meta: m, gen: gen, machine: machine}, nil
}

// asCorruptSnapshot attributes corruption in a new state to the snapshot from which it was built.
func asCorruptSnapshot(err error) error {
	if errors.Is(err, backend.ErrDamaged) {
		return fmt.Errorf("%w: %w", snap.ErrDamaged, err)
	}
	return err
}

// takeStaged returns the staged snapshot, which the caller has installed, and allows the next fetch.
func (s *snapshotFetcher) takeStaged() *staged {
	st := s.staged
	s.staged = nil
	return st
}

// discardStaged deletes the staged snapshot, and then calls done.
func (s *snapshotFetcher) discardStaged(done func()) {
	st := s.takeStaged()
	s.do(s.lane, st.gen.Discard, func(err error) {
		if err != nil {
			s.logger.Warn("failed to remove an unused snapshot", "index", st.meta.Index, "error", err)
		}
		done()
	})
}
