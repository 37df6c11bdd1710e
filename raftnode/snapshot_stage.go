package raftnode

import (
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/buffers"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/snap"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// staged is a snapshot that has become a complete, verified version of the state file, which is not in use yet.
type staged struct {
	meta    snap.Meta
	gen     *backend.Staged
	machine *apply.Machine // on gen
	// requested is set if this node asked for the snapshot without an offer. raft never sees it, and there is no file in snap/.
	requested bool
}

// snapshotSink receives the chunks of a fetch. It belongs to the snap lane.
type snapshotSink struct {
	verifier chunkVerifier
	state    *backend.Filling // the new version of the state file
}

// chunkVerifier checks the snapshot's format and checksums. For an offer it is a [snap.Receiver], which also keeps the snapshot in snap/:
// installing it resets the WAL, and after a crash at that point the node needs the file to recover. A node that has requested a snapshot
// simply requests another one after a crash.
type chunkVerifier interface {
	Chunk(offset int64, data []byte) error
	Finish() (content int64, err error)
	Abort() error
}

// discard deletes what was received, unless it has been staged.
func (k *snapshotSink) discard() (err error) {
	if k.state != nil {
		err = k.state.Discard()
	}
	if k.verifier != nil {
		err = errors.Join(err, k.verifier.Abort())
	}
	*k = snapshotSink{}
	return err
}

// storeChunk runs on the snap lane.
func (s *snapshotFetcher) storeChunk(f *fetch, c *peerpb.SnapshotChunk) error {
	data, total, k := c.GetData(), int64(c.GetTotal()), &f.sink
	defer buffers.Pool.Put(&data) // see transport.Decode
	if k.verifier == nil {
		v, err := s.newChunkVerifier(f, total)
		if err != nil {
			return err
		}
		k.verifier = v
	}
	var err error
	if k.state == nil {
		if k.state, err = backend.Fill(s.env.FS, stateDir, s.cfg.Backend, total); err != nil {
			return err
		}
	}
	if err := k.verifier.Chunk(int64(c.GetOffset()), data); err != nil {
		return err
	}
	_, err = k.state.Write(data)
	return err
}

func (s *snapshotFetcher) newChunkVerifier(f *fetch, total int64) (chunkVerifier, error) {
	if f.offer == nil {
		return snap.Expect(f.meta, total)
	}
	return snap.Receive(s.env.FS, snapDir, f.meta, total)
}

// stageFetched finishes the verification of a fetch and opens the new state. It runs on the snap lane.
func (s *snapshotFetcher) stageFetched(f *fetch) (st *staged, err error) {
	content, err := f.sink.verifier.Finish()
	if err != nil {
		return nil, errors.Join(err, f.sink.discard())
	}
	gen, err := f.sink.state.Stage(content)
	f.sink = snapshotSink{}
	if err = asCorruptSnapshot(err); err == nil {
		st, err = s.openStaged(f.meta, gen)
	}
	if err != nil && f.offer != nil {
		err = errors.Join(err, snap.Remove(s.env.FS, snapDir, f.meta.Index, f.meta.Term))
	}
	return st, err
}

// stageFile stages a snapshot from its file in snap/, to complete an installation that a crash interrupted. It runs at boot.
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
	s.do(s.lane, func() error {
		return errors.Join(st.gen.Discard(), st.removeFile(s.env.FS))
	}, func(err error) {
		if err != nil {
			s.logger.Warn("failed to remove an unused snapshot", "index", st.meta.Index, "error", err)
		}
		done()
	})
}

// removeFile deletes the snapshot's file in snap/, if it has one. It runs on the snap lane.
func (st *staged) removeFile(f env.FS) error {
	if st.requested {
		return nil
	}
	return snap.Remove(f, snapDir, st.meta.Index, st.meta.Term)
}
