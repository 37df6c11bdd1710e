package sim

import "time"

// writeBursts fill the proposal queues of all nodes at once, in the seeds that have short queues. The leader then refuses forwarded writes
// while the network duplicates and reorders their messages.
type writeBursts struct{ noFault }

const burstsOfWrites = "bursts of writes that fill all proposal queues"

func (writeBursts) floors() []floor { return []floor{faultFloor(51, burstsOfWrites, 1_000)} }

func (writeBursts) plan(w *world) {
	if w.opt.MaxPending == 0 || w.opt.Overload {
		return
	}
	w.every(8*time.Second, func() {
		w.count.Faults[burstsOfWrites]++
		for _, n := range w.nodes {
			for i := 0; i < w.opt.MaxPending && n.serving(); i++ {
				w.load.attempt(n, opUnique)
			}
		}
	})
}
