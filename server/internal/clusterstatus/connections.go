package clusterstatus

import (
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// reconnectTimeout is how long a connection may be down without an event. Connections are also reopened when a peer's URLs change.
const reconnectTimeout = time.Second

// connections turns the state of this member's peer connections into events. It needs no leader, so the failure that costs the quorum is
// recorded too. It has only the peers that were connected at some time: the others were down before this member started.
type connections map[uint64]connection

type connection struct {
	up       time.Time // when the connection was last seen up
	reported bool      // its loss has an event
}

func (c connections) observe(now time.Time, self uint64, members []apply.Member, connected func(uint64) bool) (events []*peerpb.Event) {
	for _, m := range members {
		switch was, known := c[m.ID]; {
		case m.ID == self:
		case connected(m.ID):
			if was.reported {
				events = append(events, &peerpb.Event{Time: now.UnixMilli(), Text: peerReturned, Members: []uint64{m.ID, self}})
			}
			c[m.ID] = connection{up: now}
		case known && !was.reported && now.Sub(was.up) >= reconnectTimeout:
			events = append(events, &peerpb.Event{Time: was.up.UnixMilli(), Text: peerLost, Members: []uint64{m.ID, self}})
			c[m.ID] = connection{reported: true}
		}
	}
	return events
}
