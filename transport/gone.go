package transport

import "time"

// absence follows a sender's attempts, to tell a process that has ended from one that cannot be reached.
type absence struct {
	stood   bool      // a stream did, since the peer was last taken for gone
	refused int       // attempts in a row for which nobody listened
	lostAt  time.Time // when the last stream ended that had lasted for lastingStream
}

// lastingStream tells a working connection from one that breaks as soon as it is established.
const lastingStream = 500 * time.Millisecond

// delay bounds the wait for the next attempt. It doubles from a millisecond, because the kernel closes the sockets of an exiting process
// one at a time, and every millisecond until the first refusal adds to a failover.
func (a *absence) delay() time.Duration { return max(time.Since(a.lostAt), time.Millisecond) }

// lookForAbsence reports the peer as gone once all its addresses have refused what used to stand, unless it still speaks. Of
// its streams one is enough to tell.
func (s *sender) lookForAbsence(x session) {
	a := &s.absence
	if x.up > 0 {
		a.stood = true
	}
	if x.up >= lastingStream {
		a.lostAt = time.Now()
	}
	if a.refused++; !x.refused {
		a.refused = 0
	}
	if s.class != control || !a.stood || a.refused < x.addrs || s.t.cfg.Gone == nil || s.t.hears(s.peer.id) {
		return
	}
	a.stood = false
	s.peer.pinged.Store(nil)
	s.t.cfg.Gone(s.peer.id)
}

// hears tells whether a stream of a member's comes in.
func (t *Transport) hears(member uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.receiversOf(member)) > 0
}
