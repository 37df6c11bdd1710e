package certs

import "time"

// End is when something that this side needs is not valid any more: its certificate, client-certificate or ca, or when the next crl is due.
// A certificate ends with the first certificate of its chain that expires.
type End struct {
	What string
	Time time.Time
}

// Ends lists them.
func (s *Side) Ends() []End {
	n := s.current.Load()
	ends := []End{{"certificate", n.notAfter(n.own)}}
	if n.dial.file != n.own.file {
		ends = append(ends, End{"client-certificate", n.notAfter(n.dial)})
	}
	if a := n.main; a != nil {
		ends = append(ends, End{"ca", a.NotAfter})
	}
	var due time.Time
	for _, l := range n.revoked.lists {
		if !l.NextUpdate.IsZero() && (due.IsZero() || l.NextUpdate.Before(due)) {
			due = l.NextUpdate
		}
	}
	if !due.IsZero() {
		ends = append(ends, End{"crl", due})
	}
	return ends
}

// Port says whom this side is for.
func (s *Side) Port() Port { return s.port }
