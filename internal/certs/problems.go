package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/cli/display"
)

// notice is the longest time before its expiry for which a certificate causes a warning.
const notice = 14 * 24 * time.Hour

// findings are what an operator should know about the files, by severity.
type findings struct {
	problems []string // connections fail, or a file has no effect
	warnings []string // everything works, but needs attention soon
	notes    []string // may be intended, so only the log has them
	at       time.Time
}

// Problems says what an operator has to correct now, and how. Tools such as Cluster API consider a member that reports one unhealthy.
func (s *Side) Problems() []string { return slices.Clone(s.recentFindings().problems) }

// Warnings says what still works but needs attention, such as a certificate that expires soon.
func (s *Side) Warnings() []string { return slices.Clone(s.recentFindings().warnings) }

// recentFindings reuses an inspection for a second, because its signature checks take longer than the rest of a Status call.
func (s *Side) recentFindings() findings {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.inspected.at) >= time.Second {
		s.inspected = s.inspect()
	}
	return s.inspected
}

func (s *Side) inspect() findings {
	n, now := s.current.Load(), time.Now()
	f := findings{at: now}
	if s.refused.err != nil && now.Sub(s.refused.since) >= patience {
		f.problems = append(f.problems, fmt.Sprintf("the changed files were rejected, and the previous ones "+
			"stay in use: %s", s.refused.err))
	}
	for _, id := range n.identities() {
		path, _ := n.path(id.chain)
		f.expiry(id.leaf(), now, id.name(id.leaf()), ": "+s.renewal(id.leaf()))
		for _, ca := range path[1:] {
			f.expiry(ca, now, id.name(ca), ": replace it in the file")
		}
		if s.checkValidity(n, id) != nil {
			continue
		}
		if err := cmp.Or(s.checkUsage(n, id), s.checkPeers(n, id)); err != nil {
			f.problems = append(f.problems, err.Error())
		}
	}
	if a := n.main; a != nil {
		f.expiry(a, now, fmt.Sprintf("%s: the CA certificate %q", s.files[caRole], title(a)),
			", after which every certificate that it issued is rejected: add a new CA certificate to the file")
	}
	// Clients may use other names than the advertised ones, and the peer URL may have been updated since the bootstrap.
	if err := s.checkHosts(n, n.own); err != nil {
		f.notes = append(f.notes, err.Error())
	}
	if err := s.checkCipherSuites(n); err != nil && s.policy.MaxVersion == tls.VersionTLS12 {
		f.problems = append(f.problems, err.Error())
	} else if err != nil {
		f.notes = append(f.notes, err.Error())
	}
	s.inspectCRL(n, now, &f)
	return f
}

// warnFrom returns when the warning about the expiry of cert begins. Tools that renew short-lived certificates do so with a third of the
// lifetime left, so the warning begins later than that.
func warnFrom(cert *x509.Certificate) time.Time {
	return cert.NotAfter.Add(-min(notice, cert.NotAfter.Sub(cert.NotBefore)/5))
}

// expiry reports a certificate that is not valid, or expires soon.
func (f *findings) expiry(cert *x509.Certificate, now time.Time, name, advice string) {
	if v := validity(cert, now); v != "" {
		f.problems = append(f.problems, name+" "+v+advice)
	} else if now.After(warnFrom(cert)) {
		f.warnings = append(f.warnings, name+" expires in "+display.DaysOrHours(cert.NotAfter.Sub(now))+advice)
	}
}

func (s *Side) inspectCRL(n *set, now time.Time, f *findings) {
	file := s.files[crlRole]
	if n.crl.version1 {
		f.problems = append(f.problems, fmt.Sprintf("%s also contains %s, which is ignored: %s", file, version1.kind, version1.advice))
	}
	for _, l := range n.revoked.lists {
		issuer := issue.Name(l.Issuer)
		namesake := func(a *x509.Certificate) bool { return a.Subject.String() == l.Issuer.String() }
		switch {
		case l.signer != nil:
		case slices.ContainsFunc(n.bundle, namesake) || !n.allowsIntermediates():
			f.problems = append(f.problems, fmt.Sprintf("%s: no CA in %s signed the CRL of %q: add the CA that signed it", file,
				s.files[caRole], issuer))
			continue
		default:
			f.notes = append(f.notes, fmt.Sprintf("%s: the CRL of %q applies only to certificates that are presented together with that "+
				"intermediate CA, because %s does not have it", file, issuer, s.files[caRole]))
		}
		if !l.NextUpdate.IsZero() && now.After(l.NextUpdate) {
			f.warnings = append(f.warnings, fmt.Sprintf("%s: the CRL of %q is still enforced, but its next update was due %s ago", file,
				issuer, display.DaysOrHours(now.Sub(l.NextUpdate))))
		}
	}
}

// renewal says how to get a new certificate like this one.
func (s *Side) renewal(cert *x509.Certificate) string {
	if s.policy.SelfSigned {
		return "restart this member to generate a new one"
	}
	if command := issue.Command(cert); command != "" {
		return command + " renews it"
	}
	return "replace it"
}

// logProblems logs the findings that are new. As the texts count days, each is logged once a day.
func (s *Side) logProblems() {
	s.inspected = s.inspect()
	problems := slices.Concat(s.inspected.problems, s.inspected.warnings, s.inspected.notes)
	for _, p := range problems {
		if !slices.Contains(s.logged, p) {
			s.logger.Warn(p)
		}
	}
	s.logged = problems
}
