package port

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"github.com/quorumkv/quorumkv/server/internal/guards"
)

// Certificates are what a port shows and accepts where it speaks TLS.
type Certificates interface {
	// Server is asked for each handshake.
	Server() *tls.Config
	// Explain makes the error of a failed handshake say more.
	Explain(error) error
	// Accepts says why a connection that is open would not be accepted any more.
	Accepts(tls.ConnectionState) error
	// Changed returns a channel that is closed when Accepts may have another answer.
	Changed() <-chan struct{}
}

// certificateLogins is optionally implemented by Certificates. Without it, no common name is a user.
type certificateLogins interface {
	CertificateLogin() bool
}

const (
	tlsHandshake     = 0x16 // the first byte of TLS, and of nothing else that is spoken here
	handshakeTimeout = 10 * time.Second
)

// errNeedsTLS is for clients that speak plain text where only TLS is spoken.
var errNeedsTLS = errors.New("this address speaks TLS only: use https:// in its URL")

// secure looks at the first byte of a connection, and does the handshake if that is TLS's. It returns a reader of what is spoken
// inside, or nil if there is nothing to hear. The error is what a client is told that may not speak as it does.
func (m *connMux) secure(v *Visitor) (*recorder, error) {
	r := &recorder{conn: v}
	if m.tls == nil {
		return r, nil
	}
	_ = v.SetReadDeadline(time.Now().Add(firstByteTimeout))
	err := r.more()
	_ = v.SetReadDeadline(time.Time{})
	switch {
	case err != nil:
		reportSilence(v, err)
		return nil, nil
	case r.data[0] == tlsHandshake:
		conn, err := m.handshake(v, r.data)
		if err != nil {
			if !hungUp(err) {
				v.Report(guards.Event{Guard: guards.TLSHandshake, Reason: m.tls.Explain(err).Error()})
			}
			hangUp(v, v, true) // TLS has said why
			return nil, nil
		}
		return &recorder{conn: conn}, nil
	case !m.plain:
		return r, errNeedsTLS
	}
	return r, nil
}

// hungUp tells whether one end left a handshake without a reason. Clients do that all the time: they connect to several members, and
// need one.
func hungUp(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, context.Canceled) ||
		ok && (op.Op == "read" || op.Op == "write")
}

// handshake makes a connection of which hello has been read a secure one.
func (m *connMux) handshake(v *Visitor, hello []byte) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(v.open, handshakeTimeout)
	defer cancel()
	conn := tls.Server(&replayConn{Conn: v, replay: hello}, m.tls.Server())
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	state := conn.ConnectionState()
	logins, ok := m.tls.(certificateLogins)
	v.certificateLogin.Store(ok && logins.CertificateLogin())
	v.tls.Store(&state)
	return conn, m.tls.Accepts(state) // which may have changed before Watch could see this connection
}

// Watch closes connections whose certificates are not accepted any more, until ctx ends.
func (d *Doors) Watch(ctx context.Context) {
	if d.Certificates == nil {
		return
	}
	for {
		changed := d.Certificates.Changed()
		for _, v := range d.Places.all() {
			state := v.tls.Load()
			if state == nil {
				continue
			}
			if err := d.Certificates.Accepts(*state); err != nil {
				v.Report(guards.Event{Guard: guards.Certificate, Reason: err.Error()})
				v.Close()
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
