package sim

import (
	"bytes"
	"os" //determinism:ok bbolt's meta pages are as long as the system's pages

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

// bbolt writes past the hooks, and a commit is one step here. On a machine it is four: pages, sync, meta page, sync. The end of
// the process before the last sync leaves a meta page that only the system's memory has, and the end of the power before the
// first one leaves new pages without it, and whatever the disk had in the place of the meta pages.

// unsynced is a commit whose meta page was not synced when its process was killed.
type unsynced struct {
	name  string // of the state file
	metas []byte // what the disk has in the place of both meta pages; nil once they are synced
}

// commitRisk is one in how many commits ends in the middle, for each of the two places.
const commitRisk = 40

// commitInSteps does a job of lane flush, and ends the process or the power in the middle of it now and then.
func (n *node) commitInSteps(job func()) {
	if !n.w.faulty || n.w.opt.CrashEvery == 0 || n.w.opt.PowerLoss == 0 {
		job()
		n.halved = unsynced{}
		return
	}
	name := n.stateFile()
	before, size := n.metaPages(name)
	last := n.halved
	job()
	n.halved = unsynced{}
	after, grown := n.metaPages(name)
	if bytes.Equal(before, after) {
		return
	}
	draw := n.rng.IntN(commitRisk)
	switch {
	case draw == 0:
		n.crash(false)
		n.halved = unsynced{name: name, metas: before}
	case draw == 1 || last.name == name && draw%2 == 0: // the first commit after such an end is where it matters
		disk := before
		if last.name == name && last.metas != nil && grown == size { // to grow the file is to sync it
			disk = last.metas
		}
		n.fs.Rot(name, 0, len(disk), func(p []byte) { copy(p, disk) })
		n.crash(true)
	}
}

// metaPages returns both meta pages of a state file, and its size.
func (n *node) metaPages(name string) (pages []byte, size int64) {
	file := n.metas.of(n, name)
	if file == nil {
		return nil, 0
	}
	info, err := file.Stat()
	pages = make([]byte, 2*os.Getpagesize())
	if err == nil {
		_, err = file.ReadAt(pages, 0)
	}
	if err != nil {
		return nil, 0
	}
	return pages, info.Size()
}

// stateSynced hears of the operations that pass the hooks: a start syncs the state file through them.
func (n *node) stateSynced(op memfs.Op) {
	if op.Kind == memfs.OpSync && op.Name == n.halved.name {
		n.halved.metas = nil
	}
}
