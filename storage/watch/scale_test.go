package watch

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"
)

func numberedKey(i int) string { return fmt.Sprintf("k%06d", i) }

// change makes one revision that puts n keys, or deletes all of them if n is 0.
func (w *world) change(n, valueBytes int) {
	txn := w.store.Begin()
	for i := range n {
		txn.Put([]byte(numberedKey(i)), make([]byte, valueBytes), 0)
	}
	if n == 0 {
		txn.DeleteRange([]byte("k"), []byte("l"))
	}
	txn.End()
}

// stepper runs the events of a loop one at a time, and fails if one of them moves more watchers than a few steps allow.
type stepper struct {
	*world
	stream   *taker
	watchers []*watcher
	got      int // responses
}

func (s *stepper) event(f func()) {
	s.t.Helper()
	before := make([]state, len(s.watchers))
	for i, w := range s.watchers {
		before[i] = w.state
	}
	f()
	moved := 0
	for i, w := range s.watchers {
		if w.state != before[i] {
			moved++
		}
	}
	if moved > 3*int(s.hub.step) {
		s.t.Fatalf("one event of the loop moves %d of %d watchers", moved, len(s.watchers))
	}
}

// finish runs timers and work until nothing is left.
func (s *stepper) finish() {
	s.t.Helper()
	for more := true; more; {
		if work := s.stream.given; work != nil {
			s.stream.given = nil
			responses, err := Collect(work, 1<<20)
			if err != nil {
				s.t.Fatal(err)
			}
			if len(responses) > int(s.hub.step) {
				s.t.Fatalf("one work has %d responses", len(responses))
			}
			s.got += len(responses)
			s.event(func() { s.stream.Done(work) })
			continue
		}
		s.event(func() { more = s.fire(s.now + longestRest) })
	}
}

// TestStepsAreBounded: whatever concerns all watchers is spread over many events of the loop, and reaches each watcher once.
func TestStepsAreBounded(t *testing.T) {
	const n = 1000
	shapes := map[string]func(i int) Spec{
		"one key":            func(int) Spec { return Spec{Key: numberedKey(0)} },
		"a key each":         func(i int) Spec { return Spec{Key: numberedKey(i)} },
		"overlapping ranges": func(i int) Spec { return Spec{Key: "b", End: numberedKey(0) + fmt.Sprint(i)} },
		"future start":       func(i int) Spec { return Spec{Key: numberedKey(i), Start: 3} },
	}
	causes := map[string]func(s *stepper) (responses int){
		"large revision": func(s *stepper) int {
			s.change(n, 1)
			s.event(s.advance)
			return n
		},
		"snapshot": func(s *stepper) int {
			s.change(n, 1)
			s.flush()
			s.load()
			s.event(s.advance)
			return n
		},
		"close": func(s *stepper) int {
			s.event(s.stream.Close)
			if s.finish(); s.hub.Watchers() != 0 || s.hub.bytes != 0 {
				s.t.Errorf("%d watchers of %d bytes are left", s.hub.Watchers(), s.hub.bytes)
			}
			return 0
		},
		"notices": func(s *stepper) int {
			s.advance()
			s.finish()
			s.event(func() { s.fire(time.Hour) })
			return n
		},
	}
	for shape, spec := range shapes {
		for cause, f := range causes {
			t.Run(shape+", "+cause, func(t *testing.T) {
				s := &stepper{world: newWorld(t, rand.New(rand.NewPCG(1, 1)))}
				s.hub.step, s.hub.interval = 16, func() time.Duration { return time.Hour }
				s.stream = s.open()
				for i := range n {
					spec := spec(i)
					spec.Options = Notify
					s.stream.Create(0, spec)
				}
				s.watchers = append(s.watchers, s.stream.all...)
				s.finish()
				s.event(s.putAnother)
				s.finish()
				s.got = 0
				want := f(s)
				if s.finish(); s.got != want {
					t.Errorf("%d responses, want %d", s.got, want)
				}
			})
		}
	}
}

// TestLargeRevisionIsMatchedInSteps: the events of one revision are not all matched in one event of the loop.
func TestLargeRevisionIsMatchedInSteps(t *testing.T) {
	const n = 5 * stepOperations
	w := newWorld(t, rand.New(rand.NewPCG(1, 1)))
	w.change(n, 1)
	w.advance()
	s := w.open()
	s.Create(0, Spec{Key: numberedKey(n - 1)})
	s.take(t)
	w.change(0, 0)
	steps := 1
	for w.advance(); w.fire(w.now); steps++ {
	}
	if r := s.take(t); steps < n/stepOperations || len(r) != 1 || len(r[0].Events) != 1 {
		t.Errorf("%d responses after %d steps, want one event after at least %d", len(r), steps, n/stepOperations)
	}
}

// TestResumeReadsOnlyItsRange: a watcher that is far behind catches up in one small batch if its range has few changes.
func TestResumeReadsOnlyItsRange(t *testing.T) {
	w := newWorld(t, rand.New(rand.NewPCG(1, 1)))
	for i := range 3000 {
		txn := w.store.Begin()
		if txn.Put([]byte("busy"), nil, 0); i%1000 == 500 {
			txn.Put([]byte("rare"), nil, 0)
		}
		txn.End()
	}
	w.flush()
	w.advance()
	for spec, want := range map[Spec]int{{Key: "quiet"}: 0, {Key: "q", End: "r"}: 0, {Key: "rare"}: 3, {Key: "c", End: unbounded}: 3} {
		s := w.open()
		spec.Start = 2
		s.Create(0, spec)
		b, err := Read(s.given, 1<<10, nil)
		got := 0
		for _, r := range b.Responses {
			got += len(r.Events)
		}
		if err != nil || b.Behind || got != want {
			t.Errorf("%+v: %d events, want %d; behind %t, error %v", spec, got, want, b.Behind, err)
		}
	}
}

// TestLargeRevision: a revision above the limit is measured with its previous values but not loaded. It can be put off, and
// is then read once for all watchers that get the same events.
func TestLargeRevision(t *testing.T) {
	const keys, valueBytes = 300, 10_000
	w := newWorld(t, rand.New(rand.NewPCG(1, 1)))
	w.change(keys, valueBytes)
	w.flush()
	w.advance()
	s := w.open()
	s.Create(1, Spec{Key: "k", End: "l", Options: PrevKV})
	s.Create(2, Spec{Key: "k", End: "l", Options: PrevKV})
	s.take(t)
	w.change(0, 0)
	w.advance()
	var large *Large
	for range 2 {
		if large != nil {
			s.Done(s.given)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		b, err := Read(s.given, 64<<10, nil)
		runtime.ReadMemStats(&after)
		if large = b.Large; err != nil || large == nil || len(b.Responses) > 0 {
			t.Fatalf("batch %+v, error %v", b, err)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; large.Bytes/keys/valueBytes != 1 || allocated > keys*valueBytes/10 {
			t.Fatalf("counted %d bytes and allocated %d for %d values of %d", large.Bytes, allocated, keys, valueBytes)
		}
	}
	got := 0
	responses, err := large.Read(func(e *Event) { got += len(e.Prev.Value) })
	if err != nil || len(responses) != 2 || got != keys*valueBytes {
		t.Errorf("%d responses with previous values of %d bytes, error %v", len(responses), got, err)
	}
}

// TestMemoryLimit: a stream cannot take all memory for watchers, and the watchers take no more than is counted for them.
func TestMemoryLimit(t *testing.T) {
	const limit = 8 << 20
	for _, end := range []string{"", "z"} {
		w := newWorld(t, rand.New(rand.NewPCG(1, 1)))
		create := func(s *taker, i int) error {
			s.LimitMemory(limit)
			s.Create(0, Spec{Key: numberedKey(i), End: end})
			defer s.take(t)
			return s.given.Replies[0].Err
		}
		heap := func() int64 {
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			return int64(m.HeapAlloc)
		}
		greedy, before := w.open(), heap()
		var err error
		for i := 0; err == nil && i < limit/100; i++ {
			err = create(greedy, i)
		}
		if taken := heap() - before; !errors.Is(err, ErrTooManyWatchers) || taken > w.hub.bytes {
			t.Fatalf("%d watchers take %d bytes, of which %d are counted; error %v", w.hub.Watchers(), taken, w.hub.bytes, err)
		}
		if err := create(w.open(), 0); err != nil {
			t.Errorf("another stream's first watcher: %v", err)
		}
		greedy.Cancel(0)
		greedy.Cancel(1)
		greedy.take(t)
		if err := create(greedy, 0); err != nil {
			t.Errorf("after a cancel: %v", err)
		}
	}
}

// TestPositionPages: every watcher that stays is on a page, although others are canceled between the pages.
func TestPositionPages(t *testing.T) {
	w := newWorld(t, rand.New(rand.NewPCG(1, 1)))
	w.hub.step = 8
	s, missing := w.open(), map[string]bool{}
	for i := range 100 {
		s.Create(0, Spec{Key: numberedKey(i)})
		missing[numberedKey(i)] = true
	}
	next := s.PositionPages()
	for id, page := 0, next(); len(page) > 0; id, page = id+3, next() {
		if len(page) > int(w.hub.step) {
			t.Fatalf("a page of %d", len(page))
		}
		for _, p := range page {
			delete(missing, p.Spec.Key)
		}
		s.Cancel(int64(id))
		delete(missing, numberedKey(id))
	}
	if len(missing) > 0 {
		t.Errorf("on no page: %v", missing)
	}
}
