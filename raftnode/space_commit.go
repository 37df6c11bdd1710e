package raftnode

import (
	"errors"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// btrfsReserve of the ballast is kept from a delete on btrfs, whose free space shrinks in steps when it needs more metadata. A compaction
// also frees an extent only after it has rewritten all of its pages, so it would never begin on a full volume.
const btrfsReserve = 16 << 20

// CommitSpace measures how many bytes the next commit of the state file could write: the free space of the volume, the ballast and the
// free pages. It first flushes, and removes the spare segments of the WAL, so it is only for a request that may not fit. The result is 0
// if the flush has found the disk full. done runs on the loop, unless the node stops first.
func (n *Node) CommitSpace(done func(bytes uint64, err error)) {
	if n.stopped || n.phase() != running {
		done(0, ErrNotReady)
		return
	}
	n.state.startFlush(nil, func(err error) {
		switch {
		case n.stopped:
		case errors.Is(err, env.ErrNoSpace):
			done(0, nil)
		case err != nil:
			done(0, ErrNotReady)
		default:
			n.state.currentFile(func(db *backend.DB) { n.measureCommitSpace(db, done) })
		}
	})
}

func (n *Node) measureCommitSpace(db *backend.DB, done func(bytes uint64, err error)) {
	if db == nil {
		done(0, ErrNotReady)
		return
	}
	var copiesOnWrite bool
	n.state.betweenFlushes(func() error {
		if copiesOnWrite = db.CopiesOnWrite(); copiesOnWrite { // only the pages that the volume gets back count then
			_ = db.ReleaseFreePages()
		}
		return nil
	}, barrier, func(error) {
		if n.stopped || n.phase() != running {
			done(0, ErrNotReady)
			return
		}
		var bytes uint64
		n.wal.removeSpares()
		n.wal.run(func() (err error) {
			bytes, err = ballast.Available(n.env.FS)
			return err
		}, func(err error) {
			if copiesOnWrite {
				bytes -= min(bytes, n.space.ballast, btrfsReserve)
			} else {
				bytes += n.state.freePageBytes()
			}
			done(bytes, err)
		})
	})
}
