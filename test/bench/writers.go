package main

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumkv/quorumkv/test/bench/h2"
)

// writers put without a pause while something else happens. Each waits for its answer, and goes on with another node after an error.
type writers struct {
	over         atomic.Bool
	busy         sync.WaitGroup
	acknowledged chan struct{} // has something in it after an acknowledgement
	pace         atomic.Int64  // nanoseconds from the start of one put of a client to the next, or as long as it takes

	mu      sync.Mutex // of what follows
	count   int        // of acknowledgements
	last    time.Time  // of the newest
	longest time.Duration
}

// span is what writers got done while something happened.
type span struct {
	rate float64       // acknowledgements per second
	gap  time.Duration // the longest time between two
}

// writer is one of them. It is no goroutine: an answer leads to the next call.
type writer struct {
	*writers
	conns   []*h2.Conn
	at      int
	keys    int
	rng     *rand.Rand
	request encoded
	begun   time.Time // the last put
}

// startWriters lets so many clients write to random keys until stop, each once in a while of pace at most.
func (t *turn) startWriters(clients int, pace time.Duration) *writers {
	w := &writers{acknowledged: make(chan struct{}, 1)}
	w.setPace(pace)
	conns := slices.Clone(t.s.pool(clients))
	w.busy.Add(clients)
	for i := range clients {
		rng := rand.New(rand.NewPCG(uint64(t.round), uint64(i)))
		one := &writer{writers: w, conns: conns, at: i % len(conns), keys: t.s.keys, rng: rng, request: t.s.put(t.s.key(0))}
		one.next()
	}
	return w
}

func (w *writers) setPace(pace time.Duration) { w.pace.Store(int64(pace)) }

func (w *writer) next() {
	if w.over.Load() {
		w.busy.Done()
		return
	}
	w.begun = time.Now()
	w.request.setKey(w.rng.IntN(w.keys))
	w.conns[w.at].Call(putMethod, w.request, done{}, w.answered)
}

func (w *writer) answered(err error) {
	if err != nil {
		w.at = (w.at + 1) % len(w.conns) // neighbours lead to different nodes
		time.AfterFunc(errorPause, w.next)
		return
	}
	w.acknowledge()
	if rest := time.Duration(w.pace.Load()) - time.Since(w.begun); rest > 0 {
		time.AfterFunc(rest, w.next)
		return
	}
	w.next()
}

func (w *writers) acknowledge() {
	w.mu.Lock()
	now := time.Now()
	w.longest = max(w.longest, now.Sub(w.last))
	w.last = now
	w.count++
	w.mu.Unlock()
	select {
	case w.acknowledged <- struct{}{}:
	default:
	}
}

// during measures the writers while f runs. What f does may show a moment later, and a gap ends with the next acknowledgement.
func (w *writers) during(t *turn, f func()) span {
	w.mu.Lock()
	begin := time.Now()
	w.count, w.last, w.longest = 0, begin, 0
	w.mu.Unlock()
	f()
	w.mu.Lock()
	rate := float64(w.count) / time.Since(begin).Seconds()
	w.mu.Unlock()
	t.wait(failoverMargin)
	for range 2 { // the first may be older
		select {
		case <-w.acknowledged:
		case <-time.After(requestTimeout):
			t.h.Fatalf("%s acknowledged nothing for %v", t.s.name, requestTimeout)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return span{rate, w.longest}
}

// stop waits for the last answers.
func (w *writers) stop() {
	w.over.Store(true)
	w.busy.Wait()
}
