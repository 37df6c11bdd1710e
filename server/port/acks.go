package port

import (
	"io"
	"net"

	"golang.org/x/net/http2"
)

// ackFilter is a connection on whose way in one frame is missing: the client's acknowledgement of the SETTINGS that
// the prelude sent. Clients acknowledge in order, so it is the first one. net/http would take it for an attack; gRPC does
// not mind.
type ackFilter struct {
	replayConn
	payload int // bytes to pass on until the next frame starts
	header  [frameHeaderBytes]byte
	read    int    // bytes of header read so far
	pass    []byte // a header to pass on
	done    bool
}

const frameHeaderBytes = 9

func (c *ackFilter) Read(p []byte) (int, error) {
	for {
		switch {
		case len(p) == 0 || c.done:
			return c.replayConn.Read(p)
		case len(c.pass) > 0:
			n := copy(p, c.pass)
			c.pass = c.pass[n:]
			return n, nil
		case c.payload > 0:
			n, err := c.replayConn.Read(p[:min(len(p), c.payload)])
			c.payload -= n
			return n, err
		}
		// What is read of a header stays when the deadline strikes in the middle of it.
		n, err := io.ReadFull(&c.replayConn, c.header[c.read:])
		if c.read += n; err != nil {
			return 0, unexpected(err, c.read)
		}
		c.nextFrame()
	}
}

// unexpected makes the end of a connection in the middle of a header the error that it is.
func unexpected(err error, read int) error {
	if err == io.EOF && read > 0 {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (c *ackFilter) nextFrame() {
	c.read = 0
	h := c.header
	if isSettingsAck(h) {
		c.done = true
		return
	}
	c.payload = payloadBytes(h)
	c.pass = c.header[:]
}

func payloadBytes(h [frameHeaderBytes]byte) int { return int(h[0])<<16 | int(h[1])<<8 | int(h[2]) }

func isSettingsAck(h [frameHeaderBytes]byte) bool {
	return http2.FrameType(h[3]) == http2.FrameSettings && http2.Flags(h[4]).Has(http2.FlagSettingsAck)
}

// serverAckFilter is a connection that omits the server's first SETTINGS acknowledgement. The prelude has acknowledged those settings
// already, and many clients close a connection on which they get one acknowledgement too many. Writes must not be concurrent.
type serverAckFilter struct {
	net.Conn
	payload int // bytes to pass on until the next frame starts
	header  [frameHeaderBytes]byte
	have    int // bytes of header, which are held back until it is complete
	done    bool
}

func (c *serverAckFilter) Write(p []byte) (int, error) {
	if c.done {
		return c.Conn.Write(p)
	}
	if out := c.filter(p); len(out) > 0 {
		if _, err := c.Conn.Write(out); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// filter returns the bytes to send for p.
func (c *serverAckFilter) filter(p []byte) (out []byte) {
	for len(p) > 0 && !c.done {
		if n := min(c.payload, len(p)); n > 0 {
			out, p, c.payload = append(out, p[:n]...), p[n:], c.payload-n
			continue
		}
		n := copy(c.header[c.have:], p)
		if p, c.have = p[n:], c.have+n; c.have < frameHeaderBytes {
			break
		}
		c.have, c.payload, c.done = 0, payloadBytes(c.header), isSettingsAck(c.header)
		if !c.done {
			out = append(out, c.header[:]...)
		}
	}
	return append(out, p...)
}
