// Package bdp spares a member the pings with which gRPC's Go clients measure the bandwidth-delay product.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Such a client sends a ping whenever it gets data, unless its last one is unanswered. It counts the bytes that come before the answer, and
// widens its flow-control window if they nearly fill it. With small answers they never do. But each call then takes four packets instead of
// two, and twice the system calls on both sides. Only the client could turn this off, and etcd's does not.
//
// So while a connection carries little, the answer to such a ping waits, and the client sends no other. It leaves as soon as so much is sent
// that the measurement could matter. All other frames pass at once, also the answers to keep-alive pings.
package bdp

import (
	"bytes"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/http2"
)

// answer is the whole frame that acknowledges the ping. The eight bytes at its end are the same for all of gRPC's Go clients.
var answer = []byte{0, 0, 8, byte(http2.FramePing), byte(http2.FlagPingAck), 0, 0, 0, 0, 2, 4, 16, 16, 9, 14, 7, 7}

const (
	// littleBytes is well below the two thirds of 64 KiB from which a client widens its window.
	littleBytes = 16 << 10
	// longestWait bounds what the client takes for a round trip. It has no deadline for the answer.
	longestWait = time.Second
)

// Listener returns a listener for a gRPC server. l has to do TLS, if there is any: its connections are given plain HTTP/2.
func Listener(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c}, nil
}

type conn struct {
	net.Conn

	mu     sync.Mutex // of what follows, and of writing
	frames frames
	// waiting says that an answer is held back. What was written then ends between two frames, so the answer can follow at any time.
	waiting bool
	timer   *time.Timer
}

func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rest := c.withoutAnswer(p)
	after := c.frames.after(rest)
	if c.waiting && !after.quiet() {
		if err := c.release(); err != nil {
			return 0, err
		}
		after = c.frames.after(rest)
	}
	c.frames = after
	if len(rest) > 0 {
		if n, err := c.Conn.Write(rest); err != nil {
			return n, err
		}
	}
	return len(p), nil
}

// withoutAnswer holds back an answer in p that may wait, and returns the rest.
func (c *conn) withoutAnswer(p []byte) []byte {
	if c.waiting || !c.frames.quiet() || len(p) >= littleBytes {
		return p
	}
	before, behind, found := bytes.Cut(p, answer)
	if !found || !c.frames.after(before).quiet() {
		return p
	}
	c.hold()
	return slices.Concat(before, behind)
}

func (c *conn) hold() {
	c.waiting = true
	if c.timer == nil {
		c.timer = time.AfterFunc(longestWait, c.expire)
		return
	}
	c.timer.Reset(longestWait)
}

func (c *conn) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting && c.release() != nil {
		c.Close() // a part of the frame may have left
	}
}

func (c *conn) release() error {
	c.waiting = false
	c.timer.Stop()
	c.frames = c.frames.after(answer)
	_, err := c.Conn.Write(answer)
	return err
}
