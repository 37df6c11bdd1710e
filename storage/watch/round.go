package watch

import "time"

// An event that very many watchers wait for costs a read, a wake-up and a network write for each of their streams, and so does the next
// one. After a round of responses, the streams that took part in it therefore rest for a time that grows with their number, and the
// events that arrive meanwhile share that cost. The first event after a quiet time always goes at once.
const (
	// restPerResponse bounds a node to 50,000 batches a second for watchers of the same events, which is about what one core
	// of a server does.
	restPerResponse = 20 * time.Microsecond
	// shortestRest is what is worth a timer: streams do not rest for less.
	shortestRest = 10 * restPerResponse
	// longestRest bounds what resting adds to the latency of an event.
	longestRest = 10 * time.Millisecond
)

// round is the streams that get history in one step of the hub.
type round struct {
	hub       *Hub
	streams   []*Stream
	responses int // about: an event may be filtered out
}

// give lets a stream work. The stream takes part in the rest only if none of its watchers is left waiting.
func (r *round) give(s *Stream, b *budget) {
	if due := s.giveWork(b); due > 0 && s.due.empty() {
		r.streams = append(r.streams, s)
		r.responses += due
	}
}

func (r *round) rest() {
	d := min(time.Duration(r.responses)*restPerResponse, longestRest)
	if d < shortestRest {
		return
	}
	for _, s := range r.streams {
		s.resting++
	}
	r.hub.after(d, func() {
		for _, s := range r.streams {
			s.resting--
			s.wake()
		}
		r.hub.run()
	})
}
