package connection

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"path"
	"strings"
	"time"
)

// greetTimeout bounds the wait for a server's first bytes. It leaves half of the time for a request.
const greetTimeout = probeTimeout / 2

// greeting is how a connection for gRPC begins: the preface of HTTP/2, and settings without any. The server answers with its own.
const greeting = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// probe begins a connection as gRPC does, with TLS where a request would use it. It returns nil if the server does its part, and
// also if it says nothing.
func (r reach) probe(ctx context.Context, endpoint string) error {
	network, address := networkAddress(endpoint)
	if network == "tcp" && proxied(address) {
		return probeThroughProxy(ctx, address, r.tlsConfig(endpoint, address))
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if config := r.tlsConfig(endpoint, address); config != nil {
		return handshake(ctx, conn, config)
	}
	answer, err := greet(conn)
	http1 := bytes.HasPrefix(answer, []byte("HTTP/"))
	if err == nil && !http1 || isTimeout(err) {
		return nil
	}
	return &plainError{http1: http1, certificates: certificates(ctx, network, address)}
}

// greet returns the first bytes of what a server answers.
func greet(conn net.Conn) ([]byte, error) {
	if err := conn.SetDeadline(time.Now().Add(greetTimeout)); err != nil {
		return nil, err
	}
	// A server that has hung up may have said why before, so its answer counts even if nothing can be sent.
	_, sendErr := conn.Write([]byte(greeting))
	answer := make([]byte, len("HTTP/"))
	n, err := conn.Read(answer)
	if n > 0 {
		return answer[:n], nil
	}
	if err == nil {
		err = sendErr
	}
	return nil, err
}

// plainError says that a server ended a connection without TLS, or answered with HTTP/1.1.
type plainError struct {
	http1        bool
	certificates *tls.ConnectionState // of a connection with TLS, or nil if it does not take such
}

func (e *plainError) Error() string { return "the server does not support HTTP/2 without TLS" }

// certificates makes a connection with TLS and returns its state, or nil if the server does not use TLS.
func certificates(ctx context.Context, network, address string) *tls.ConnectionState {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil
	}
	defer conn.Close()
	client := tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}) // nothing is sent or believed
	if err := client.HandshakeContext(ctx); err != nil && len(client.ConnectionState().PeerCertificates) == 0 {
		return nil
	}
	state := client.ConnectionState()
	return &state
}

// handshakeError tells a failure of TLS from one of the network below it.
type handshakeError struct {
	err   error
	asked *tls.CertificateRequestInfo // nil if the server did not ask for a client certificate
	shown *tls.Certificate            // what it got
}

func (e *handshakeError) Error() string { return "TLS handshake: " + e.err.Error() }
func (e *handshakeError) Unwrap() error { return e.err }

// errNoHTTP2 is said of servers that take TLS without agreeing on HTTP/2, which gRPC demands.
var errNoHTTP2 = errors.New("the server does not offer HTTP/2")

// handshake goes on until the server's first bytes if the server wants a client certificate: with TLS 1.3 it says only then
// whether it accepts that.
func handshake(ctx context.Context, conn net.Conn, config *tls.Config) error {
	failed := &handshakeError{}
	own := config.GetClientCertificate
	config.GetClientCertificate = func(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		failed.asked, failed.shown = asked, &tls.Certificate{}
		if own == nil {
			return failed.shown, nil
		}
		cert, err := own(asked)
		if err == nil {
			failed.shown = cert
		}
		return cert, err
	}
	client := tls.Client(conn, config)
	failed.err = client.HandshakeContext(ctx)
	switch {
	case failed.err != nil:
		return failed
	case client.ConnectionState().NegotiatedProtocol != "h2":
		failed.err = errNoHTTP2
		return failed
	case failed.asked == nil:
		return nil
	}
	if _, failed.err = greet(client); failed.err != nil && !isTimeout(failed.err) {
		return failed
	}
	return nil
}

// tlsConfig returns nil for an endpoint that is spoken to without TLS. As in the client library, the scheme decides,
// and without one the flags do.
func (r reach) tlsConfig(endpoint, address string) *tls.Config {
	config := r.tls.config
	switch scheme, _, _ := strings.Cut(endpoint, ":"); {
	case scheme == "http":
		return nil
	case config == nil && (scheme == "https" || scheme == "unixs"):
		config = &tls.Config{}
	case config == nil:
		return nil
	}
	config = config.Clone()
	config.NextProtos = []string{"h2"}
	config.ServerName = path.Base(address)
	if host, _, err := net.SplitHostPort(address); err == nil {
		config.ServerName = host
	}
	return config
}
