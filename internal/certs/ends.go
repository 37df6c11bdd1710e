package certs

import (
	"crypto/x509"
	"time"
)

// End is when something that this side needs is not valid any more: its certificate, client-certificate or ca, or when the next crl is due.
// A certificate ends with the first certificate of its chain that expires.
type End struct {
	What string
	Time time.Time
	// WarnFrom is when Warnings starts to report it.
	WarnFrom time.Time
}

// endOf returns the earliest expiry and the earliest warning among the certificates of a path.
func endOf(what string, path ...*x509.Certificate) End {
	e := End{what, path[0].NotAfter, warnFrom(path[0])}
	for _, cert := range path[1:] {
		if cert.NotAfter.Before(e.Time) {
			e.Time = cert.NotAfter
		}
		if from := warnFrom(cert); from.Before(e.WarnFrom) {
			e.WarnFrom = from
		}
	}
	return e
}

// Ends lists them.
func (s *Side) Ends() []End {
	n := s.current.Load()
	path, _ := n.path(n.own.chain)
	ends := []End{endOf("certificate", path...)}
	if n.dial.file != n.own.file {
		path, _ = n.path(n.dial.chain)
		ends = append(ends, endOf("client-certificate", path...))
	}
	if a := n.main; a != nil {
		ends = append(ends, endOf("ca", a))
	}
	var due time.Time
	for _, l := range n.revoked.lists {
		if !l.NextUpdate.IsZero() && (due.IsZero() || l.NextUpdate.Before(due)) {
			due = l.NextUpdate
		}
	}
	if !due.IsZero() {
		ends = append(ends, End{"crl", due, due})
	}
	return ends
}

// Port says whom this side is for.
func (s *Side) Port() Port { return s.port }
