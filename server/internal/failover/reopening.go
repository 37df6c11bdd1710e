package failover

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/server/port"
)

const (
	// reopenTime is the 500 ms after which clientv3 reopens a keep-alive stream, and the time for the login that precedes the stream.
	reopenTime = 700 * time.Millisecond
	// reopenMemory is longer than a member that cannot serve keeps a keep-alive stream, in election timeouts.
	reopenMemory = 5
)

// reopenings keeps redirects from pinning a client's keep-alive stream to this member. The zero value is ready for use.
//
// All calls of a client share one round-robin picker, and a redirected call advances it past this member at once. A client whose calls come
// in regular bursts can therefore have the picker at this member whenever it reopens its stream, until its leases expire. On etcd, a call
// hangs on the member instead, which leaves the picker past it. The same happens here, but only while a stream that has come back once is
// about to reopen.
type reopenings struct {
	mu     sync.Mutex
	latest map[*port.Visitor]streamFailure
}

type streamFailure struct {
	at       time.Time
	repeated bool
}

// fail records that a connection's keep-alive stream has ended with an error.
func (r *reopenings) fail(now time.Time, from *port.Visitor) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest == nil {
		r.latest = map[*port.Visitor]streamFailure{}
	}
	_, repeated := r.latest[from]
	r.latest[from] = streamFailure{now, repeated}
}

// forget drops the failures before a time.
func (r *reopenings) forget(before time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.latest, func(_ *port.Visitor, f streamFailure) bool { return f.at.Before(before) })
}

// await holds a call until its connection's stream has reopened. It leaves a quarter of the call's time for the next member.
func (r *reopenings) await(ctx context.Context, from *port.Visitor) (held bool) {
	r.mu.Lock()
	f := r.latest[from]
	r.mu.Unlock()
	hold := time.Until(f.at.Add(reopenTime))
	if !f.repeated || hold <= 0 {
		return false
	}
	if deadline, ok := ctx.Deadline(); ok {
		hold = min(hold, time.Until(deadline)/4*3)
	}
	select {
	case <-time.After(hold):
	case <-ctx.Done():
	}
	return true
}
