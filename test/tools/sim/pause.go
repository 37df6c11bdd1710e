package sim

import "time"

// pauses stop one process, or all of them, as SIGSTOP does.
type pauses struct{ noFault }

func (pauses) floors() []floor {
	return []floor{{9, "pauses", 3_000, func(c *Counts) int { return c.Pauses }}}
}

func (pauses) calm(n *node) { n.resume() }

func (pauses) plan(w *world) {
	w.every(w.opt.PauseEvery, func() {
		w.count.Pauses++
		d := 200*time.Millisecond + exponential(w.rng, 3*time.Second)
		all, one := w.rng.IntN(6) == 0, w.rng.IntN(len(w.nodes))
		for i, n := range w.nodes {
			if n.raft != nil && (all || i == one) {
				n.pause(d)
			}
		}
	})
}

// pause stops the process for d, or until resume.
func (n *node) pause(d time.Duration) {
	if n.paused {
		return
	}
	n.w.trace.event(n.w.queue.now, n.id, "pause", uint64(d))
	n.paused, n.awayAt = true, n.w.queue.now
	n.socketsFirst = n.w.opt.StagedFailovers && n.rng.IntN(4) > 0
	n.w.ran()
	life := n.life
	n.w.queue.after(d, func() {
		if n.life == life {
			n.resume()
		}
	})
}

// keepInSocket delays a delivery until the pause ends. A process that reads its sockets first handles all these messages in one turn.
func (n *node) keepInSocket(deliver func()) {
	if n.socketsFirst {
		n.unread = append(n.unread, deliver)
	} else {
		n.held = append(n.held, deliver)
	}
}

// resume lets the process do what it missed, in order.
func (n *node) resume() {
	n.paused, n.awayAt = false, n.w.queue.now
	n.w.ran()
	for _, f := range append(n.unread, n.held...) {
		n.w.queue.after(0, f)
	}
	n.unread, n.held = nil, nil
}
