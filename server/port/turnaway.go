package port

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/codes"
)

// farewell is how long a client that is turned away may take to read why.
const farewell = time.Second

// turnAway tells a client that asked for something, in its own protocol, why it is not served, and closes its connection. The
// status is HTTP's.
//
// gRPC clients get Unavailable: it is the code after which etcd's client tries another member, and keeps its watches.
func turnAway(v *Visitor, o *opening, status int, why string) {
	conn := o.read.conn
	if !o.asked() {
		v.Close()
		return
	}
	_ = conn.SetWriteDeadline(time.Now().Add(farewell))
	var answer []byte
	switch o.kind {
	case protoGRPC:
		answer = refusalHTTP2(o.stream, "", ":status", "200", "content-type", "application/grpc",
			"grpc-status", strconv.Itoa(int(codes.Unavailable)), "grpc-message", why)
	case protoHTTP2:
		answer = refusalHTTP2(o.stream, why+"\n", ":status", strconv.Itoa(status), "content-type", "text/plain")
	default:
		answer = fmt.Appendf(nil, "HTTP/1.1 %d %s\r\nContent-Type: text/plain\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s\n",
			status, http.StatusText(status), len(why)+1, why)
	}
	_, err := conn.Write(answer)
	hangUp(v, conn, err == nil)
}

// hangUp closes a connection. If something was said last, the client gets time to read it: to close with something unread would reset
// the connection, and the client might lose it. conn is the connection, or what is spoken inside it.
func hangUp(v *Visitor, conn net.Conn, said bool) {
	defer v.Close()
	_ = conn.SetDeadline(time.Now().Add(farewell))
	if half, ok := conn.(interface{ CloseWrite() error }); said && ok && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, conn)
	}
}

// refusalHTTP2 answers one request and says that no other was looked at.
func refusalHTTP2(stream uint32, body string, fields ...string) []byte {
	var frames, block bytes.Buffer
	e := hpack.NewEncoder(&block)
	for i := 0; i < len(fields); i += 2 {
		_ = e.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1]}) // a buffer takes everything
	}
	f := http2.NewFramer(&frames, nil)
	_ = f.WriteHeaders(http2.HeadersFrameParam{
		StreamID: stream, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: body == "",
	})
	if body != "" {
		_ = f.WriteData(stream, true, []byte(body))
	}
	_ = f.WriteGoAway(stream, http2.ErrCodeNo, nil)
	return frames.Bytes()
}
