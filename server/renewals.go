package server

import (
	"maps"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/storage/lease"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// renewals remembers which client last renewed each lease through this member. The web UI names the holders of locks with it.
type renewals struct {
	mu   sync.Mutex
	last map[int64]renewal // by lease
}

type renewal struct {
	by *renewer
	at int64 // Unix milliseconds
}

// renewer is the client of a keep-alive stream.
type renewer struct{ address, user string }

// staleRenewals is how many entries of ended leases are always tolerated, so that pruning is rare with few leases.
const staleRenewals = 1024

// record stores a renewal. It forgets the leases that have ended once they are the majority.
func (r *renewals) record(id int64, by *renewer, now time.Time, leases *lease.View) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.last) > 2*leases.Len()+staleRenewals {
		maps.DeleteFunc(r.last, func(id int64, _ renewal) bool {
			_, held := leases.Held(id)
			return !held
		})
	}
	if r.last == nil {
		r.last = make(map[int64]renewal)
	}
	r.last[id] = renewal{by, now.UnixMilli()}
}

// lookUp returns the last renewal of each lease that has one.
func (r *renewals) lookUp(leases []int64) (found []*peerpb.Renewal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range leases {
		if last, ok := r.last[id]; ok {
			found = append(found, &peerpb.Renewal{Lease: id, Time: last.at, Client: last.by.address, User: last.by.user})
		}
	}
	return found
}
