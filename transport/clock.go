package transport

import (
	"context"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// keyClock is the trailer of a ping with the responder's wall clock, in milliseconds since 1970.
const keyClock = "quorumkv-clock"

// clockReading is a peer's wall clock at the time of a ping.
type clockReading struct {
	wall     time.Time
	received time.Time // only its monotonic part is used
}

func (t *Transport) sendClock(ctx context.Context) error {
	if t.cfg.Wall == nil {
		return nil
	}
	return grpc.SetTrailer(ctx, metadata.Pairs(keyClock, strconv.FormatInt(t.cfg.Wall().UnixMilli(), 10)))
}

// parseClock returns nil if the trailer has no clock.
func parseClock(trailer metadata.MD) *clockReading {
	ms, err := strconv.ParseInt(first(trailer, keyClock), 10, 64)
	if err != nil {
		return nil
	}
	return &clockReading{wall: time.UnixMilli(ms), received: time.Now()}
}

// PeerWall estimates what a peer's wall clock shows now, from its last response to a ping and the time that has passed since. The
// estimate does not depend on this machine's wall clock, and remains available while the peer is down. It may be called from any goroutine.
func (t *Transport) PeerWall(id uint64) (wall time.Time, ok bool) {
	if p, known := (*t.peers.Load())[id]; known {
		if r := p.clock.Load(); r != nil {
			return r.wall.Add(time.Since(r.received)), true
		}
	}
	return time.Time{}, false
}
