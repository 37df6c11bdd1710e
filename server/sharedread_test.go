package server

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// readRig is a node and its loop for sharedReads. The test decides when the loop turns, and what the node answers.
type readRig struct {
	reads           *sharedReads
	posted          chan func()
	stopped         chan struct{}
	asked, canceled []*raftnode.Read
	crowds          []int
}

func newReadRig() *readRig {
	r := &readRig{posted: make(chan func(), 16), stopped: make(chan struct{})}
	r.reads = &sharedReads{
		node: r, post: func(f func()) { r.posted <- f }, stopped: r.stopped,
		crowd: func(clients int) { r.crowds = append(r.crowds, clients) },
	}
	return r
}

func (r *readRig) ReadIndex(read *raftnode.Read) { r.asked = append(r.asked, read) }

func (r *readRig) CancelRead(read *raftnode.Read) {
	r.canceled = append(r.canceled, read)
	read.Done(nil, raftnode.ErrTimeout)
}

// turn runs what is posted.
func (r *readRig) turn() {
	for len(r.posted) > 0 {
		(<-r.posted)()
	}
}

// call begins a read, and returns when it waits.
func (r *readRig) call(ctx context.Context) <-chan result[*apply.View] {
	answer := make(chan result[*apply.View], 1)
	go func() {
		v, err := r.reads.read(ctx)
		answer <- result[*apply.View]{v, err}
	}()
	synctest.Wait()
	return answer
}

func wantRead(t *testing.T, answer <-chan result[*apply.View], view *apply.View, err error) {
	t.Helper()
	synctest.Wait()
	select {
	case got := <-answer:
		if got.value != view || !errors.Is(got.err, err) {
			t.Errorf("a read ends with view %p and error %v, want %p and %v", got.value, got.err, view, err)
		}
	default:
		t.Errorf("a read still waits, want view %p and error %v", view, err)
	}
}

// A call that began after the node got a read must not take its answer: a write may have been acknowledged between the two.
func TestReadsAreSharedOnlyBeforeTheNodeGetsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, older, newer := newReadRig(), &apply.View{}, &apply.View{}
		first, second := r.call(t.Context()), r.call(t.Context())
		r.turn()
		late := r.call(t.Context())
		r.turn()
		if len(r.asked) != 2 || r.asked[0].Callers != 2 || r.asked[1].Callers != 1 {
			t.Fatalf("the node got %d reads, want one for two callers and one for the third", len(r.asked))
		}
		r.asked[0].Done(older, nil)
		wantRead(t, first, older, nil)
		wantRead(t, second, older, nil)
		r.asked[1].Done(newer, nil)
		wantRead(t, late, newer, nil)

		refused := r.call(t.Context())
		r.turn()
		r.asked[2].Done(nil, raftnode.ErrTooManyRequests)
		wantRead(t, refused, nil, raftnode.ErrTooManyRequests)
		if want := []int{2, 3, 1}; !slices.Equal(r.crowds, want) {
			t.Errorf("the loop was told of %v waiting clients, want %v", r.crowds, want)
		}
	})
}

func TestCallerLeavesASharedReadToTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, view := newReadRig(), &apply.View{}
		ctx, cancel := context.WithCancel(t.Context())
		leaves, stays := r.call(ctx), r.call(t.Context())
		r.turn()
		cancel()
		time.Sleep(readPatience)
		wantRead(t, leaves, nil, context.Canceled)
		if r.turn(); len(r.canceled) > 0 {
			t.Fatal("the read was withdrawn although a caller waits for it")
		}
		r.asked[0].Done(view, nil)
		wantRead(t, stays, view, nil)
	})
}

// The loop may be so late that all callers have left before the node gets their read. The next caller must not join that one.
func TestLastCallerWithdrawsASharedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, view := newReadRig(), &apply.View{}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		leaves := r.call(ctx)
		time.Sleep(time.Second)
		wantRead(t, leaves, nil, context.DeadlineExceeded)
		next := r.call(t.Context())
		r.turn()
		if len(r.asked) != 2 || !slices.Equal(r.canceled, r.asked[:1]) {
			t.Fatalf("the node got %d reads and %d were withdrawn, want the first of two", len(r.asked), len(r.canceled))
		}
		r.asked[1].Done(view, nil)
		wantRead(t, next, view, nil)
	})
}

func TestSharedReadEndsWithTheLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReadRig()
		close(r.stopped)
		answer := r.call(t.Context())
		time.Sleep(readPatience)
		wantRead(t, answer, nil, raftnode.ErrStopped)
	})
}
