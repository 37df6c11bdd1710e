package ui

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/server/internal/clusterstatus"
)

const (
	pollInterval        = time.Second
	leaderCheckInterval = 100 * time.Millisecond
)

// feed polls the cluster's status while any page is open, and encodes it once for all pages.
type feed struct {
	opened chan struct{} // signals that a page was opened

	mu    sync.Mutex
	pages int
	shown shown
}

// shown has the newest events of the stream, as JSON. changed is closed when they are replaced.
type shown struct {
	picture, hour []byte
	changed       chan struct{}
}

func newFeed() *feed {
	return &feed{opened: make(chan struct{}, 1), shown: shown{changed: make(chan struct{})}}
}

// open registers a page until close is called.
func (f *feed) open() (close func()) {
	f.mu.Lock()
	if f.pages++; f.pages == 1 { // the last events are stale
		f.shown.picture, f.shown.hour = nil, nil
	}
	f.mu.Unlock()
	select {
	case f.opened <- struct{}{}:
	default:
	}
	return func() {
		f.mu.Lock()
		f.pages--
		f.mu.Unlock()
	}
}

func (f *feed) isOpen() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.pages > 0
}

func (f *feed) latest() shown {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.shown
}

// run polls at every pollInterval, when a page is opened, and when the leader changes.
func (f *feed) run(ctx context.Context, member Member, reporter *clusterstatus.Reporter) {
	ticker := time.NewTicker(leaderCheckInterval)
	defer ticker.Stop()
	poller := reporter.NewPoller()
	var last time.Time
	var leader uint64
	var hour []byte
	for {
		tick := ticker.C
		if !f.isOpen() {
			tick = nil // until a page is opened
		}
		select {
		case <-ctx.Done():
			return
		case <-f.opened:
			if time.Since(last) > 2*pollInterval { // the responses are stale
				poller = reporter.NewPoller()
			}
			last = time.Time{}
		case <-tick:
		}
		if now := member.Status().Leader; time.Since(last) >= pollInterval || now != leader {
			last, leader = time.Now(), now
			status, newHour := poller.Poll(ctx)
			if newHour {
				hour, _ = json.Marshal(poller.LastHour(time.Now()))
			}
			picture, _ := json.Marshal(status) // on an error, the event is nil and is not sent
			f.show(picture, hour)
		}
	}
}

func (f *feed) show(picture, hour []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.Equal(picture, f.shown.picture) && slices.Equal(hour, f.shown.hour) {
		return
	}
	close(f.shown.changed)
	f.shown = shown{picture, hour, make(chan struct{})}
}
