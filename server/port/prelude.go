package port

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"math"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	// maxSettings is how many different settings a client may send, as with net/http.
	maxSettings = 100
	// maxRequestBytes bounds the frames that are buffered for the headers of the first request.
	maxRequestBytes = 2 * sniffHeaderBytes
	// goAwayTimeout is how long a stop waits for a client whose socket has no space for a GOAWAY frame.
	goAwayTimeout = 100 * time.Millisecond
)

// KeepAlive says when a silent HTTP/2 connection that has sent no request gets a ping, and how long its response may take. No pings
// are sent unless both are positive.
type KeepAlive struct{ Interval, Timeout time.Duration }

// prelude is the server's side of an HTTP/2 connection before its first request, when it is not known which server will get the connection.
//
// gRPC clients send no request before they have seen the server's SETTINGS, so the prelude sends such a frame, and the chosen server later
// sends its own. Clients close a connection whose settings or pings are not acknowledged, so the prelude does that too. It keeps only the
// net effect of the client's frames, which takes constant memory however long the connection is idle.
//
// The chosen server repeats the handshake, which leaves one SETTINGS acknowledgement too many in each direction. ackFilter and
// serverAckFilter remove them.
type prelude struct {
	in        *recorder
	keepAlive KeepAlive
	greeted   func() // nil once it has been called

	out    *http2.Framer // writes to unsent
	unsent bytes.Buffer
	err    error // of the connection, during the last readFrame

	settings clientSettings // the latest value of each
	window   uint32         // the sum of the increments of the connection's flow-control window
	acked    bool           // the client has acknowledged the prelude's SETTINGS frame
}

type clientSettings map[http2.SettingID]uint32

// errNotIdle is for a frame that only a server can handle, if only by rejecting it.
var errNotIdle = errors.New("the frame is not valid on an idle connection")

// newPrelude returns a prelude that calls greeted when it has sent its SETTINGS frame.
func newPrelude(r *recorder, keepAlive KeepAlive, greeted func()) *prelude {
	p := &prelude{in: r, keepAlive: keepAlive, greeted: greeted, settings: clientSettings{}}
	p.out = http2.NewFramer(&p.unsent, nil)
	// net/http announces this setting, and RFC 9218 allows no change of it after the first frame.
	_ = p.out.WriteSettings(http2.Setting{ID: http2.SettingNoRFC7540Priorities, Val: 1}) // a buffer takes everything
	return p
}

// Read first sends the responses if it has to wait for the client. So the SETTINGS frame and the acknowledgement usually take one write,
// which saves a packet. On a connection without a buffer, a second write could also deadlock with the client's response to the first.
func (p *prelude) Read(b []byte) (n int, err error) {
	if p.in.read == len(p.in.data) {
		p.err = p.flush()
	}
	if p.err == nil {
		n, p.err = p.in.Read(b)
	}
	return n, p.err
}

func (p *prelude) flush() error {
	if _, err := p.unsent.WriteTo(p.in.conn); err != nil {
		return err
	}
	if p.greeted != nil {
		p.greeted()
		p.greeted = nil
	}
	return nil
}

// awaitRequest handles frames up to the first request, and returns its headers, or nil if the client has sent something invalid. Those bytes
// and all later ones remain in the recorder. An error means that the connection has ended.
func (p *prelude) awaitRequest() (*http2.MetaHeadersFrame, error) {
	frame, err := p.readFrame(firstByteTimeout)
	for ; err == nil; frame, err = p.nextFrame() {
		if request, ok := frame.(*http2.MetaHeadersFrame); ok {
			return request, p.flush()
		}
		if err = p.handle(frame); err != nil {
			break
		}
	}
	if errors.Is(err, errNotIdle) {
		return nil, p.flush()
	}
	return nil, err
}

// nextFrame waits for a frame for as long as the client responds to keep-alive pings.
func (p *prelude) nextFrame() (http2.Frame, error) {
	if p.keepAlive.Interval <= 0 || p.keepAlive.Timeout <= 0 {
		return p.readFrame(0)
	}
	frame, err := p.readFrame(p.keepAlive.Interval)
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return frame, err
	}
	if err := p.out.WritePing(false, [8]byte{}); err != nil {
		return nil, err
	}
	return p.readFrame(p.keepAlive.Timeout)
}

// readFrame discards the previous frame and reads the next, without a deadline if timeout is 0. It may be called again after a timeout.
func (p *prelude) readFrame(timeout time.Duration) (http2.Frame, error) {
	var deadline time.Time
	if timeout > 0 {
		deadline = time.Now().Add(timeout)
	}
	_ = p.in.conn.SetReadDeadline(deadline) // a dead connection fails at the read
	p.in.discard()
	f := http2.NewFramer(nil, io.LimitReader(p, maxRequestBytes))
	f.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	f.MaxHeaderListSize = sniffHeaderBytes
	f.SetMaxReadFrameSize(sniffFrameBytes)
	p.err = nil
	frame, err := f.ReadFrame()
	switch {
	case err == nil:
		return frame, nil
	case p.err == nil:
		return nil, errNotIdle
	}
	p.in.read = 0
	return nil, p.err
}

// handle responds to a frame other than a request, and records its effect.
func (p *prelude) handle(frame http2.Frame) error {
	switch frame := frame.(type) {
	case *http2.SettingsFrame:
		return p.handleSettings(frame)
	case *http2.PingFrame:
		if frame.IsAck() {
			return nil
		}
		return p.out.WritePing(true, frame.Data)
	case *http2.WindowUpdateFrame:
		if frame.StreamID != 0 || frame.Increment > math.MaxInt32-p.window {
			return errNotIdle
		}
		p.window += frame.Increment
		return nil
	case *http2.GoAwayFrame:
		return io.EOF
	case *http2.DataFrame, *http2.RSTStreamFrame, *http2.PushPromiseFrame:
		return errNotIdle
	}
	return nil // priorities and extensions may be ignored
}

func (p *prelude) handleSettings(frame *http2.SettingsFrame) error {
	if frame.IsAck() {
		p.acked = true
		return nil
	}
	err := frame.ForeachSetting(func(s http2.Setting) error {
		if s.Valid() != nil || len(p.settings) == maxSettings {
			return errNotIdle
		}
		p.settings[s.ID] = s.Val
		return nil
	})
	if err != nil {
		return err
	}
	return p.out.WriteSettingsAck()
}

// summary returns a client preface with the same effect on a server as all frames that were handled. It has one SETTINGS frame to acknowledge.
func (p *prelude) summary() []byte {
	var settings []http2.Setting
	for _, id := range slices.Sorted(maps.Keys(p.settings)) {
		settings = append(settings, http2.Setting{ID: id, Val: p.settings[id]})
	}
	b := bytes.NewBufferString(clientPreface)
	f := http2.NewFramer(b, nil)
	_ = f.WriteSettings(settings...) // a buffer takes everything
	if p.window > 0 {
		_ = f.WriteWindowUpdate(0, p.window)
	}
	if p.acked {
		_ = f.WriteSettingsAck()
	}
	return b.Bytes()
}

// goAway tells the client of a connection that no server has got that none of its requests was processed, so that it may repeat
// them elsewhere. It may be called while the prelude runs, because a write never ends inside a frame.
func goAway(conn net.Conn) {
	_ = conn.SetWriteDeadline(time.Now().Add(goAwayTimeout))
	_ = http2.NewFramer(conn, nil).WriteGoAway(0, http2.ErrCodeNo, nil) // the connection is closed in any case
}
