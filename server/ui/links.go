package ui

import (
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// reconnectTimeout is how long a connection may be down without an event. Connections are also reopened when a peer's URLs change.
const reconnectTimeout = time.Second

// links turns the state of this member's peer connections into events. It needs no leader, so the failure that costs the quorum is
// recorded too. It has only the peers that were connected at some time: the others were down before this member started.
type links map[uint64]link

type link struct {
	up       time.Time // when the connection was last seen up
	reported bool      // its loss has an event
}

func (l links) observe(now time.Time, self uint64, members []apply.Member, connected func(uint64) bool) (events []*peerpb.Event) {
	for _, m := range members {
		switch was, known := l[m.ID]; {
		case m.ID == self:
		case connected(m.ID):
			if was.reported {
				events = append(events, &peerpb.Event{Time: now.UnixMilli(), Text: peerReturned, Members: []uint64{m.ID, self}})
			}
			l[m.ID] = link{up: now}
		case known && !was.reported && now.Sub(was.up) >= reconnectTimeout:
			events = append(events, &peerpb.Event{Time: was.up.UnixMilli(), Text: peerLost, Members: []uint64{m.ID, self}})
			l[m.ID] = link{reported: true}
		}
	}
	return events
}
