package port

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/port/porttest"
)

func both(fs ...func(*http2.Framer)) func(*http2.Framer) {
	return func(f *http2.Framer) {
		for _, write := range fs {
			write(f)
		}
	}
}

var plainSniffer = sniffer{greeted: func() {}}

// replayOf returns what a server must read of a connection on which the client has sent only porttest's settings, window updates of
// less than 2 GiB, pings, priorities and an acknowledgement before its first request.
func replayOf(kind protocol, sent []byte) []byte {
	if kind == protoHTTP1 {
		return bytes.Clone(sent)
	}
	var window uint32
	var ack []byte
	want, rest := new(bytes.Buffer), sent[len(clientPreface):]
	want.WriteString(clientPreface)
	for {
		header := [frameHeaderBytes]byte(rest)
		size := frameHeaderBytes + payloadBytes(header)
		switch kind := http2.FrameType(header[3]); {
		case isSettingsAck(header):
			ack = rest[:size]
		case kind == http2.FrameSettings:
			want.Write(rest[:size])
		case kind == http2.FrameWindowUpdate:
			window += binary.BigEndian.Uint32(rest[frameHeaderBytes:])
		case kind != http2.FramePing && kind != http2.FramePriority:
			_ = http2.NewFramer(want, nil).WriteWindowUpdate(0, window) // writes nothing for 0
			return slices.Concat(want.Bytes(), ack, rest)
		}
		rest = rest[size:]
	}
}

func TestSniff(t *testing.T) {
	request := []string{":method", "POST", ":scheme", "http", ":path", "/x", ":authority", "a"}
	with := func(more ...string) func(*http2.Framer) { return porttest.Headers(append(request[:8:8], more...)...) }
	window := func(f *http2.Framer) { _ = f.WriteWindowUpdate(0, 1<<20) }
	priority := func(f *http2.Framer) { _ = f.WritePriority(3, http2.PriorityParam{Weight: 200}) }
	ack := func(f *http2.Framer) { _ = f.WriteSettingsAck() }
	ping := func(f *http2.Framer) { _ = f.WritePing(false, [8]byte{}) }
	many := both(slices.Repeat([]func(*http2.Framer){window, ping}, 100)...)
	nothing := func(*http2.Framer) {}
	for name, tc := range map[string]struct {
		sent []byte
		want protocol
		took time.Duration // until decided, while the client waits
	}{
		"silence":              {nil, protoNone, firstByteTimeout},
		"HTTP/1":               {[]byte("GET / HTTP/1.1\r\n"), protoHTTP1, 0},
		"HTTP/1, one byte":     {[]byte("G"), protoHTTP1, 0},
		"like the preface":     {[]byte("PRI * HTTP/2.1\r\n"), protoHTTP1, 0},
		"part of the preface":  {[]byte("PRI * HT"), protoHTTP1, firstByteTimeout},
		"TLS":                  {[]byte{0x16, 3, 1, 2, 0}, protoHTTP1, 0},
		"gRPC":                 {porttest.Frames(t, with("content-type", "application/grpc")), protoGRPC, 0},
		"gRPC with a codec":    {porttest.Frames(t, with("te", "trailers", "content-type", "application/grpc+proto")), protoGRPC, 0},
		"gRPC after all sorts": {porttest.Frames(t, both(window, priority, ack, with("content-type", "application/grpc"))), protoGRPC, 0},
		"HTTP/2":               {porttest.Frames(t, both(window, with("accept", "*/*"))), protoHTTP2, 0},
		"HTTP/2 with a body":   {porttest.Frames(t, with("content-type", "application/json")), protoHTTP2, 0},
		"only the preface":     {[]byte(http2.ClientPreface), protoNone, firstByteTimeout},
		"half of the SETTINGS": {porttest.Frames(t, nothing)[:30], protoNone, firstByteTimeout},
		"leaves":               {porttest.Frames(t, func(f *http2.Framer) { _ = f.WriteGoAway(0, http2.ErrCodeNo, nil) }), protoNone, 0},
		"HTTP/2 after a ping":  {porttest.Frames(t, both(ping, with("accept", "*/*"))), protoHTTP2, 0},
		"gRPC after many frames": {
			porttest.Frames(t, both(many, with("content-type", "application/grpc"))), protoGRPC, 0,
		},
		"headers without end": {porttest.Frames(t, func(f *http2.Framer) {
			_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1})
			for range maxRequestBytes / frameHeaderBytes {
				_ = f.WriteContinuation(1, false, nil)
			}
		}), protoHTTP2, 0},
		"nonsense in a frame":   {append(porttest.Frames(t, nothing), 0, 0, 1, 1, 4, 0, 0, 0, 1, 0xff), protoHTTP2, 0},
		"a frame without bound": {append(porttest.Frames(t, nothing), 0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1), protoHTTP2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, conn := net.Pipe()
				defer conn.Close()
				defer client.Close()
				go func() { _, _ = client.Write(tc.sent) }()
				go func() { _, _ = io.Copy(io.Discard, client) }()
				start := time.Now()
				o := plainSniffer.sniff(&recorder{conn: conn})
				got, replay := o.kind, o.read.data
				if got != tc.want || time.Since(start) != tc.took {
					t.Errorf("protocol %d after %s, want %d after %s", got, time.Since(start), tc.want, tc.took)
				}
				if got == protoNone {
					return
				}
				// No deadline may be left behind.
				time.Sleep(2 * firstByteTimeout)
				go func() { _, _ = client.Write([]byte("more")) }()
				want := append(replayOf(got, tc.sent), "more"...)
				all := make([]byte, len(want))
				if _, err := io.ReadFull(&replayConn{Conn: conn, replay: replay}, all); err != nil || !bytes.Equal(all, want) {
					t.Errorf("server reads %q, %v, want %q", all, err, want)
				}
			})
		})
	}
}

func FuzzSniff(f *testing.F) {
	f.Add(porttest.Frames(f, porttest.Headers("content-type", "application/grpc")))
	f.Add(porttest.Frames(f, porttest.Headers("accept", "*/*")))
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Fuzz(func(t *testing.T, sent []byte) {
		client, conn := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, client) }()
		go func() {
			_, _ = client.Write(sent)
			client.Close()
		}()
		o := plainSniffer.sniff(&recorder{conn: conn})
		replay := o.read.data
		if o.kind == protoGRPC || o.kind == protoHTTP2 {
			replay = afterSummary(t, replay)
		}
		if o.kind == protoHTTP1 && !bytes.HasPrefix(sent, replay) || !bytes.Contains(sent, replay) {
			t.Errorf("replays %q of %q", replay, sent)
		}
		conn.Close()
	})
}

// afterSummary returns what follows the frames that a prelude may have written itself.
func afterSummary(t *testing.T, replay []byte) []byte {
	rest, ok := bytes.CutPrefix(replay, []byte(clientPreface))
	if !ok {
		t.Fatalf("no preface in %q", replay)
	}
	for _, kind := range []http2.FrameType{http2.FrameSettings, http2.FrameWindowUpdate, http2.FrameSettings} {
		if len(rest) >= frameHeaderBytes && http2.FrameType(rest[3]) == kind {
			rest = rest[min(len(rest), frameHeaderBytes+payloadBytes([frameHeaderBytes]byte(rest))):]
		}
	}
	return rest
}

// readerConn reads from r.
type readerConn struct {
	net.Conn
	r io.Reader
}

func (c readerConn) Read(p []byte) (int, error) { return c.r.Read(p) }

// writerConn writes to w.
type writerConn struct {
	net.Conn
	w io.Writer
}

func (c writerConn) Write(p []byte) (int, error) { return c.w.Write(p) }

func TestAckFilter(t *testing.T) {
	r := testkit.Rand(t)
	for range 500 {
		var sent, want bytes.Buffer
		for _, b := range []*bytes.Buffer{&sent, &want} {
			b.WriteString(http2.ClientPreface)
		}
		acks := 0
		for range r.IntN(12) {
			var frame bytes.Buffer
			f := http2.NewFramer(&frame, nil)
			switch r.IntN(4) {
			case 0:
				_ = f.WriteSettingsAck()
				acks++
			case 1:
				_ = f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1})
			case 2:
				_ = f.WriteData(1, false, make([]byte, r.IntN(3000)))
			case 3:
				_ = f.WritePing(true, [8]byte{4, 1}) // an acknowledgement, but of something else
			}
			sent.Write(frame.Bytes())
			if acks != 1 || !bytes.Equal(frame.Bytes(), []byte{0, 0, 0, 4, 1, 0, 0, 0, 0}) {
				want.Write(frame.Bytes())
			}
		}
		var written bytes.Buffer
		server := &serverAckFilter{Conn: writerConn{w: &written}}
		for piece := range slices.Chunk(sent.Bytes()[len(clientPreface):], 1+r.IntN(40)) {
			if n, err := server.Write(piece); n != len(piece) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(piece), err)
			}
		}
		if want := want.Bytes()[len(clientPreface):]; !bytes.Equal(written.Bytes(), want) {
			t.Fatalf("the client gets %d bytes, want %d", written.Len(), len(want))
		}
		split := r.IntN(sent.Len() + 1)
		replay, rest := bytes.Clone(sent.Bytes()[:split]), io.Reader(bytes.NewReader(sent.Bytes()[split:]))
		if r.IntN(2) == 0 {
			rest = iotest.OneByteReader(rest)
		}
		filter := &ackFilter{replayConn: replayConn{Conn: readerConn{r: rest}, replay: replay}, payload: len(clientPreface)}
		var out io.Reader = filter
		if r.IntN(2) == 0 {
			out = iotest.HalfReader(filter)
		}
		if got, err := io.ReadAll(out); err != nil || !bytes.Equal(got, want.Bytes()) {
			t.Fatalf("%d bytes, %v, want %d", len(got), err, want.Len())
		}
	}
	cut := &ackFilter{replayConn: replayConn{Conn: readerConn{r: strings.NewReader("")}, replay: []byte{0, 0, 0}}}
	if _, err := cut.Read(make([]byte, 9)); err != io.ErrUnexpectedEOF {
		t.Errorf("end within a header: %v", err)
	}
}
