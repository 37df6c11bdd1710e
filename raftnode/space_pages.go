package raftnode

import (
	"errors"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// pageReleaser returns the free pages of the state file to a volume that has no space for the WAL, and so none for a defragmentation.
type pageReleaser struct {
	*replica
	host  interface{ phase() phase }
	state *stateStore

	running bool
	triedAt int64 // the bytes in use at the last attempt; another attempt would have the same result until they change
}

func (p *pageReleaser) release() {
	s := p.state
	if p.running || p.triedAt == s.inUse || s.pinned() || p.host.phase() != running {
		return
	}
	p.running = true
	before := s.holes
	s.currentFile(func(db *backend.DB) {
		if db == nil {
			p.running = false
			return
		}
		s.betweenFlushes(db.ReleaseFreePages, barrier, func(err error) {
			if p.running = false; p.stopped || errors.Is(err, backend.ErrPagesInUse) || errors.Is(err, backend.ErrClosed) {
				return
			}
			if p.triedAt = s.inUse; err != nil {
				p.logger.Warn("failed to return the free pages of the state file to the volume", "error", err)
				return
			}
			p.logger.Info("returned the free pages of the state file to the volume", "bytes", s.holes-before)
		})
	})
}
