package bdp

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

// tape is a connection that keeps what is written to it, and passes it on if it has another.
type tape struct {
	net.Conn
	mu      sync.Mutex
	written []byte
}

func (t *tape) Write(p []byte) (int, error) {
	t.mu.Lock()
	t.written = append(t.written, p...)
	t.mu.Unlock()
	if t.Conn == nil {
		return len(p), nil
	}
	return t.Conn.Write(p)
}

func (t *tape) bytes() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return bytes.Clone(t.written)
}

func frame(kind http2.FrameType, flags http2.Flags, stream uint32, payload []byte) string {
	var b strings.Builder
	if err := http2.NewFramer(&b, nil).WriteRawFrame(kind, flags, stream, payload); err != nil {
		panic(err)
	}
	return b.String()
}

var (
	ack       = string(answer)
	keepAlive = frame(http2.FramePing, http2.FlagPingAck, 0, make([]byte, 8))
	small     = frame(http2.FrameData, 0, 1, []byte("value"))
	half      = frame(http2.FrameData, 0, 1, make([]byte, littleBytes/2))
	mimic     = frame(http2.FrameData, 0, 1, answer)
	unended   = frame(http2.FrameHeaders, 0, 1, []byte{0x88})
	ended     = frame(http2.FrameContinuation, http2.FlagContinuationEndHeaders, 1, []byte{0x88})
)

func TestWhatWaits(t *testing.T) {
	for _, c := range []struct {
		name       string
		writes     []string
		now, later string
	}{
		{"an answer waits behind little data", []string{small, ack, small}, small + small, ack},
		{"also one among other frames", []string{small + ack + small}, small + small, ack},
		{"that to a keep-alive does not", []string{keepAlive}, keepAlive, ""},
		{"nor one behind much data", []string{half, half, ack}, half + half + ack, ""},
		{"but the next one does", []string{half, half, ack, small, ack}, half + half + ack + small, ack},
		{"it leaves before data that add up", []string{ack, half, half}, half + ack + half, ""},
		{"and before a part of a frame", []string{ack, small[:4], small[4:]}, ack + small, ""},
		{"and before a part of a header block", []string{ack, unended, ended}, ack + unended + ended, ""},
		{"only one waits", []string{ack, ack}, ack, ack},
		{"a value that looks like one is data", []string{mimic, mimic[:headerBytes], mimic[headerBytes:]}, mimic + mimic, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				out := &tape{}
				to := &conn{Conn: out}
				for _, w := range c.writes {
					if n, err := io.WriteString(to, w); n != len(w) || err != nil {
						t.Fatalf("wrote %d of %d bytes: %v", n, len(w), err)
					}
				}
				if got := string(out.bytes()); got != c.now {
					t.Errorf("at once: %.80x, want %.80x", got, c.now)
				}
				time.Sleep(longestWait) // on the test's own clock
				synctest.Wait()
				if got := string(out.bytes()); got != c.now+c.later {
					t.Errorf("in the end: %.80x, want %.80x", got, c.now+c.later)
				}
			})
		})
	}
}

// FuzzWrite: however frames are cut into writes, and whenever the time is over, the client gets all of them, and only answers move.
func FuzzWrite(f *testing.F) {
	kinds := []string{ack, keepAlive, small, half, mimic, unended + ended}
	f.Add([]byte{0, 2, 4, 5, 0, 3, 3, 0, 1}, []byte{17, 14, 9, 0, 17, 10, 0, 27, 200})
	f.Fuzz(func(t *testing.T, picks, cuts []byte) {
		var all []byte
		for _, k := range picks[:min(len(picks), 64)] {
			all = append(all, kinds[int(k)%len(kinds)]...)
		}
		out := &tape{}
		to, rest := &conn{Conn: out}, all
		for _, cut := range cuts {
			if cut == 0 {
				to.expire()
			}
			n, _ := to.Write(rest[:min(len(rest), int(cut))])
			rest = rest[n:]
		}
		_, _ = to.Write(rest)
		to.expire()
		if got, want := read(t, out.bytes()), read(t, all); got != want {
			t.Fatalf("got %.200q, want %.200q", got, want)
		}
	})
}

// read returns the number of answers and all other frames, after a client's parser has accepted them.
func read(t *testing.T, stream []byte) string {
	var others []byte
	answers := 0
	for framer := http2.NewFramer(nil, bytes.NewReader(stream)); len(stream) > 0; {
		f, err := framer.ReadFrame()
		if err != nil {
			t.Fatal(err)
		}
		one := stream[:headerBytes+f.Header().Length]
		if stream = stream[len(one):]; bytes.Equal(one, answer) {
			answers++
		} else {
			others = append(others, one...)
		}
	}
	return fmt.Sprintf("%d answers, %s", answers, others)
}
