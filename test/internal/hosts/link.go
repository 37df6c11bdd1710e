package hosts

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Link describes one direction of the path between two hosts. The zero value is a perfect link.
type Link struct {
	Delay         time.Duration // half of the round trip, if both directions are equal
	BitsPerSecond int64         // 0: unlimited
	Queue         time.Duration // with limited bandwidth, a packet that would wait longer is dropped; 0: 100 ms
	Loss          float64       // the probability that a packet is dropped; 1 cuts the link
	// Drop, if set, sees each IPv4 packet and reports whether to drop it, as a firewall or a hop with a smaller MTU would.
	Drop func(packet []byte) bool
}

const (
	defaultQueue = 100 * time.Millisecond
	// maxInFlight is more packets than TCP's largest window holds.
	maxInFlight = 8192
)

type link struct {
	settings atomic.Pointer[Link]
	inFlight chan delayedPacket

	mu        sync.Mutex
	busyUntil time.Time
}

type delayedPacket struct {
	bytes []byte
	due   time.Time
}

func newLink() *link { return &link{inFlight: make(chan delayedPacket, maxInFlight)} }

// send queues a copy of the packet, or drops it.
func (l *link) send(packet []byte) {
	due, ok := l.schedule(packet, time.Now())
	if !ok {
		return
	}
	select {
	case l.inFlight <- delayedPacket{bytes.Clone(packet), due}:
	default:
	}
}

// schedule returns when a packet arrives, and false if it is dropped.
func (l *link) schedule(packet []byte, now time.Time) (time.Time, bool) {
	s := l.settings.Load()
	if rand.Float64() < s.Loss || s.Drop != nil && s.Drop(packet) {
		return time.Time{}, false
	}
	if s.BitsPerSecond == 0 {
		return now.Add(s.Delay), true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	queueing := max(0, l.busyUntil.Sub(now))
	if queueing > cmp.Or(s.Queue, defaultQueue) {
		return time.Time{}, false
	}
	l.busyUntil = now.Add(queueing + time.Duration(8*len(packet))*time.Second/time.Duration(s.BitsPerSecond))
	return l.busyUntil.Add(s.Delay), true
}

// deliver passes each packet on when it is due.
func (l *link) deliver(receive func(packet []byte), closed <-chan struct{}) {
	for {
		select {
		case p := <-l.inFlight:
			time.Sleep(time.Until(p.due))
			receive(p.bytes)
		case <-closed:
			return
		}
	}
}
