package limits

import (
	"cmp"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/port"
)

const (
	// stallTimeout is how long a client may read nothing of a large response while others wait for memory.
	stallTimeout = 30 * time.Second
	// stallCheckInterval is how often a call that waits looks for such clients.
	stallCheckInterval = 5 * time.Second
	// minCheckInterval keeps thousands of waiting calls from each looking at all reservations.
	minCheckInterval = time.Second
	// turnBytes bounds what a connection sends for one call while another call completes a piece. That is the largest piece, and a margin
	// because pieces are not aligned with HTTP/2 frames.
	turnBytes = 3 * PieceBytes
)

// sample is the last value of a counter, and when that value was first seen.
type sample struct {
	value uint64
	since time.Time
}

func (s *sample) isNew(value uint64) bool { return s.since.IsZero() || value != s.value }

// stalled records a value, and reports whether it has not changed for stallTimeout.
func (s *sample) stalled(value uint64, now time.Time) bool {
	if s.isNew(value) {
		*s = sample{value, now}
	}
	return now.Sub(s.since) > stallTimeout
}

// disconnectStalled closes the connections of stalled clients, which releases their reservations. A handler cannot make gRPC drop the
// queued data of a single stream.
func (b *Budget) disconnectStalled() {
	b.mu.Lock()
	due := time.Since(b.checked) >= minCheckInterval
	if due {
		b.checked = time.Now()
	}
	b.mu.Unlock()
	if due {
		for _, conn := range b.stalledClients() {
			b.disconnect(conn)
		}
	}
}

// disconnect closes and reports a connection, unless it is closed already.
func (b *Budget) disconnect(conn *port.Visitor) {
	user, held := "", int64(0)
	b.mu.Lock()
	for r := range b.granted {
		if r.reader == conn {
			user, held = cmp.Or(user, r.user), held+r.bytes
		}
	}
	b.mu.Unlock()
	if conn.Context().Err() == nil {
		conn.Report(guards.Event{Guard: guards.StalledReader, User: user, Reason: fmt.Sprintf(
			"the client has not read a response for %v, and holds %s of memory while other requests wait", stallTimeout, display.Bytes(held))})
	}
	_ = conn.Close()
}

// stalledClients returns the clients that hold a reservation and have read nothing at all for stallTimeout. A client that has only left
// some calls unread has more to lose. Such clients are returned only until the waiting calls fit, beginning with the one that holds most.
//
// Progress is sampled only here, so a client is never disconnected unless another call waits.
func (b *Budget) stalledClients() (stalled []*port.Visitor) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now, unread := time.Now(), unreadMemory{byClient: map[*port.Visitor]int64{}}
	responses, delivered := map[*port.Visitor]uint64{}, map[*port.Visitor]uint64{}
	for r := range b.granted {
		if responses[r.reader]++; r.reader != nil && responses[r.reader] == 1 {
			delivered[r.reader] = r.reader.Delivered()
		}
	}
	for r := range b.granted {
		switch {
		case r.reader == nil:
		case r.delivered.stalled(delivered[r.reader], now):
			stalled = append(stalled, r.reader)
		case !r.isUnread(now, responses[r.reader]):
		case r.oversized:
			unread.oversized = r.reader
		default:
			unread.byClient[r.reader] += r.bytes
			unread.bytes += r.bytes
		}
	}
	for client := b.blocker(&unread); client != nil; client = b.blocker(&unread) {
		stalled = append(stalled, client)
		unread.forget(client)
	}
	return stalled
}

// round is what a connection has done since one of its calls last made progress.
type round struct {
	start     uint64 // the bytes that the connection had written then
	responses uint64 // the most reservations that it has held at once
	traffic   sample // of its delivered bytes, in units of PieceBytes
}

// isUnread reports whether r's call has had data to send for stallTimeout, and has sent none although it could have. A connection sends
// its responses round-robin, which can take longer than that on a slow link. So the connection must also be almost idle, or have written
// enough for a turn of each response. Turns are counted in written bytes, because no call makes progress while the send buffer drains.
func (r *Reservation) isUnread(now time.Time, responses uint64) bool {
	written, ended := r.reader.Written(), r.progress.ended.Load()
	if r.progress.begun.Load() == ended {
		r.sent = sample{}
		return false
	}
	if r.sent.isNew(ended) {
		r.round = round{start: written}
	}
	r.round.responses = max(r.round.responses, responses)
	almostIdle := r.round.traffic.stalled(r.delivered.value/PieceBytes, now)
	missedTurn := written-r.round.start > r.round.responses*turnBytes
	return r.sent.stalled(ended, now) && (almostIdle || missedTurn)
}

// unreadMemory is what the unread calls of live connections hold.
type unreadMemory struct {
	bytes     int64 // without the oversized reservation
	byClient  map[*port.Visitor]int64
	oversized *port.Visitor // nil unless the oversized reservation is unread
}

func (u *unreadMemory) heaviest() (heaviest *port.Visitor) {
	for client, bytes := range u.byClient {
		if bytes > u.byClient[heaviest] {
			heaviest = client
		}
	}
	return heaviest
}

func (u *unreadMemory) forget(client *port.Visitor) {
	u.bytes -= u.byClient[client]
	delete(u.byClient, client)
	if u.oversized == client {
		u.oversized = nil
	}
}

// blocker returns a client whose unread calls would keep a call waiting even after all other reservations have ended, or nil. It follows
// the rules of dispatch, and requires b.mu.
func (b *Budget) blocker(unread *unreadMemory) *port.Visitor {
	heaviest := unread.heaviest()
	exceedsCeiling := func(bytes int64) bool { return unread.bytes+bytes > b.ceiling-b.oversized.bytes }

	// oversizedBlocker keeps the oversized reservation from ending: it does not read that response, or holds the memory to build it.
	oversizedBlocker := unread.oversized
	oversizedCannotStart := b.draining && exceedsCeiling(0)
	if oversizedCannotStart {
		oversizedBlocker = heaviest
		if b.oversized.isHarmedBy(oversizedBlocker) {
			return oversizedBlocker
		}
	}

	// queueBlocker keeps a reservation in the queue waiting, and with it all later reservations.
	var queueBlocker *port.Visitor
	for i := range b.queue.Len() {
		r := b.queue.At(i).Value
		beyondBudget := unread.bytes+r.bytes > b.size
		beyondCeiling := oversizedBlocker != nil && exceedsCeiling(r.bytes)
		fits := !beyondBudget && !beyondCeiling
		wouldBeOversized := r.bytes > b.size/2

		var waitsFor *port.Visitor
		switch {
		case queueBlocker != nil:
			waitsFor = queueBlocker
		case fits:
			continue
		case wouldBeOversized: // later reservations may pass r
			waitsFor = oversizedBlocker
		case beyondBudget:
			waitsFor, queueBlocker = heaviest, heaviest
		case beyondCeiling:
			waitsFor, queueBlocker = oversizedBlocker, oversizedBlocker
		}
		if r.isHarmedBy(waitsFor) {
			return waitsFor
		}
	}
	return nil
}

// isHarmedBy reports whether r's wait for a client, which may be nil, justifies a disconnection. A watch that waits for its own client
// is ordinary backpressure, unless its batch is small: leaked streams must not silently stop the ordinary events of a healthy stream.
func (r *Reservation) isHarmedBy(client *port.Visitor) bool {
	ownWatch := r.watch && r.reader == client && r.bytes > SmallBytes
	return client != nil && !ownWatch
}
