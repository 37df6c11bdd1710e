package sim

import "github.com/quorumkv/quorumkv/storage/datadir"

const unsyncedCopies = "starts from an unsynced copy"

// copyDirectory sometimes replaces a stopped node's durable files with a copy that is only in the page cache, as scp or mv leaves it. It
// then syncs the directory as the server does before it opens a node. A later power loss takes whatever that sync has missed.
//
// The step draws no random numbers, so with a correct sync it does not change the course of a seed. For the same reason it leaves out the
// ballast, which the server does not sync.
func (n *node) copyDirectory() {
	if (n.w.seed+n.id+uint64(n.life))%3 != 0 {
		return
	}
	n.w.count.Faults[unsyncedCopies]++
	n.w.trace.note(n.w.queue.now, "node %d %s", n.id, unsyncedCopies)
	n.fs.Unsync(datadir.Ballast)
	if err := datadir.Sync(n.fs); err != nil {
		n.w.violation("node %d cannot sync its copied directory: %v", n.id, err)
	}
}
