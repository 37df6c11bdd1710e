package server

import (
	"context"
	"testing"
	"testing/synctest"
)

// Clients that never read their responses are held back, and take no slots from other clients.
func TestKeepAlivesAreBounded(t *testing.T) {
	const streams, shared = 20, 1000
	const unconfirmed = streams*streamKeepAlives + shared
	solo := newSoloNode(t)
	synctest.Test(t, func(t *testing.T) {
		n := &lateNode{solo, make(chan func(int64, error), 2*unconfirmed)}
		a := testAPI(t, n, testConfig())
		a.keepAliveSlots = make(keepAliveSlots, shared)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var clients []*floodingStream
		flood := func() {
			clients = append(clients, &floodingStream{ctx: ctx, limit: unconfirmed})
			clients[len(clients)-1].serve(a)
			synctest.Wait()
		}
		for range streams {
			flood()
		}
		if len(n.renewals) != unconfirmed {
			t.Fatalf("%d keep-alives are unconfirmed, want %d", len(n.renewals), unconfirmed)
		}
		for ; len(n.renewals) > 0; synctest.Wait() {
			(<-n.renewals)(5, nil)
		}
		for _, c := range clients {
			const inHand = 2 // one response that is being sent, and one request that waits for a slot
			if read := c.read.Load(); read > streamKeepAlives+shared+maxUnsentKeepAlives+inHand {
				t.Fatalf("the member has read %d keep-alives from a client that reads no responses", read)
			}
		}
		if flood(); len(n.renewals) != streamKeepAlives+shared {
			t.Errorf("another client can start %d keep-alives, want %d", len(n.renewals), streamKeepAlives+shared)
		}
	})
}

func TestKeepAliveWindowResumesWhenResponsesAreSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const total = 3 * maxUnsentKeepAlives
		w := newKeepAliveWindow(make(keepAliveSlots))
		go func() {
			for id := range int64(total) {
				if slot, err := w.acquire(t.Context()); err == nil {
					w.finish(slot, keepAlive{id: id})
				}
			}
		}()
		for id := range int64(total) {
			synctest.Wait()
			if got, want := w.unsent(), min(maxUnsentKeepAlives, total-int(id)); got != want {
				t.Fatalf("%d responses are unsent, want %d", got, want)
			}
			<-w.ready
			if got := w.next().id; got != id {
				t.Fatalf("response %d, want %d", got, id)
			}
		}
	})
}
