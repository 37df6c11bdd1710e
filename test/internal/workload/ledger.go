// Package workload writes to a cluster while something happens to it, remembers what was promised, and afterwards proves
// that the promises were kept.
//
// Each writer puts keys of its own, each key once, each value a function of its key. The drills' checker judges the
// recorded requests against a dump of the store.
//
// The package has no opinion on faults and processes; package cluster has those.
package workload

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"sync"
	"sync/atomic"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// Key names the n-th key of a writer.
func Key(writer, n int) string { return fmt.Sprintf("w%04d/%08d", writer, n) }

// Value is what the only correct put of key writes; 32 to 256 bytes.
func Value(key string) string {
	h := fnv.New64a()
	h.Write([]byte(key))
	x := h.Sum64()
	size := 32 + int(x%225)
	value := []byte(key)
	for len(value) < size {
		value = binary.BigEndian.AppendUint64(value, x)
		x = x*6364136223846793005 + 1442695040888963407
	}
	return string(value[:size])
}

// Ledger is what writers attempted and what they were told.
type Ledger struct {
	acked atomic.Int64

	mu      sync.Mutex
	changed chan struct{} // closed and replaced at every acknowledgement that someone waits for
	waiting int64         // the number of acknowledgements wanted; 0: nobody waits
	ops     []history.Op
	newest  []string // the last acknowledged key of each writer
}

// NewLedger returns a ledger for so many writers.
func NewLedger(writers int) *Ledger {
	return &Ledger{newest: make([]string, writers), changed: make(chan struct{})}
}

// record adds a request that has ended. The client of a put is its writer.
func (l *Ledger) record(op history.Op) {
	l.mu.Lock()
	defer l.mu.Unlock()
	op.ID = len(l.ops) + 1
	l.ops = append(l.ops, op)
	if op.Kind != history.Put || op.Outcome != history.OK {
		return
	}
	l.newest[op.Client] = op.Key
	if total := l.acked.Add(1); l.waiting > 0 && total >= l.waiting {
		l.waiting = 0
		close(l.changed)
		l.changed = make(chan struct{})
	}
}

// Acked returns the number of acknowledgements.
func (l *Ledger) Acked() int64 { return l.acked.Load() }

// reached returns a channel that closes once there are so many acknowledgements; nil if that is so already. One waiter at
// a time.
func (l *Ledger) reached(total int64) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.acked.Load() >= total {
		return nil
	}
	l.waiting = total
	return l.changed
}

// lastAcked returns a writer's newest acknowledged key, or "".
func (l *Ledger) lastAcked(writer int) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newest[writer]
}

// maxBroken bounds what a broken server makes us say.
const maxBroken = 20
