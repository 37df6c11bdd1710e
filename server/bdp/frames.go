package bdp

import "golang.org/x/net/http2"

const headerBytes = 9

// frames follows the HTTP/2 frames that a server writes, in pieces of any size. It looks at their headers only: a value that a client has
// stored may look like a frame.
type frames struct {
	header    [headerBytes]byte
	have      int  // bytes of the next header
	rest      int  // bytes of payload to come
	inBlock   bool // a header block goes on in the next frame, and no other may come before that
	sincePing int  // bytes of data since the last ping frame, up to littleBytes
}

// quiet reports whether an answer may wait here: little was sent, and another frame may come next.
func (f frames) quiet() bool {
	return f.sincePing < littleBytes && f.have == 0 && f.rest == 0 && !f.inBlock
}

// after returns the position behind p.
func (f frames) after(p []byte) frames {
	for len(p) > f.rest {
		p, f.rest = p[f.rest:], 0
		n := copy(f.header[f.have:], p)
		p = p[n:]
		if f.have += n; f.have == headerBytes {
			f.begin()
		}
	}
	f.rest -= len(p)
	return f
}

// begin takes a complete header.
func (f *frames) begin() {
	h := &f.header
	f.have, f.rest = 0, int(h[0])<<16|int(h[1])<<8|int(h[2])
	switch http2.FrameType(h[3]) {
	case http2.FrameData:
		f.sincePing = min(f.sincePing+f.rest, littleBytes)
	case http2.FramePing:
		f.sincePing = 0
	case http2.FrameHeaders, http2.FrameContinuation:
		f.inBlock = !http2.Flags(h[4]).Has(http2.FlagHeadersEndHeaders)
	}
}
