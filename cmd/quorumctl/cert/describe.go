package cert

import (
	"crypto"
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
)

// describe returns what the named files have.
func (s *survey) describe() []entry {
	entries := []entry{}
	for _, f := range s.files {
		if !f.named {
			continue
		}
		if f.err != nil {
			entries = append(entries, entry{File: f.name, Kind: "not readable", Problems: []string{describeError(f.name, f.err)}})
		}
		for _, c := range f.Certificates {
			entries = append(entries, s.certificate(f.name, c))
		}
		for _, k := range f.Keys {
			entries = append(entries, s.key(f.name, k))
		}
		for _, l := range f.Lists {
			entries = append(entries, s.revocations(f.name, l))
		}
		for _, r := range f.Requests {
			entries = append(entries, s.request(f.name, r))
		}
	}
	return entries
}

func (s *survey) certificate(name string, c *x509.Certificate) entry {
	e := entry{
		File: name, Kind: kind(c), Name: issue.Name(c.Subject), Hosts: issue.Hosts(c),
		NotBefore: &c.NotBefore, NotAfter: &c.NotAfter, KeyFile: s.keyFile(c.PublicKey),
	}
	e.SignedBy, e.CAFile = s.signer(c)
	wrong := func(format string, args ...any) { e.Problems = append(e.Problems, fmt.Sprintf(format, args...)) }

	renew := issue.Command(c)
	if renew != "" {
		renew = "; renew it: " + renew
	}
	switch {
	case s.now.After(c.NotAfter):
		wrong("it expired on %s%s", day(c.NotAfter), renew)
	case s.now.Before(c.NotBefore):
		wrong("it is not valid before %s; check this machine's clock", c.NotBefore.UTC().Format("2 January 2006 15:04 MST"))
	}
	if list := s.listWith(c); list != "" {
		wrong("it is revoked in %s%s", list, renew)
	}
	if !s.compare || c.IsCA {
		return e
	}
	if s.named(func(f file) bool { return len(f.Keys) > 0 }) && !s.named(func(f file) bool { return hasKey(f, c.PublicKey) }) {
		wrong("none of the given files contains its private key")
	}
	if s.named(hasAuthority) && !s.named(func(f file) bool { return signed(f, c) }) {
		wrong("it was not issued by any CA in the given files")
	}
	return e
}

func (s *survey) key(name string, k crypto.Signer) entry {
	e := entry{File: name, Kind: "key, which its owner has to keep secret"}
	belongs := func(f file) bool { return hasOwner(f, k) }
	for _, f := range s.files {
		if belongs(f) {
			e.CertFile = f.name
			break
		}
	}
	owners := func(f file) bool { return len(f.Certificates)+len(f.Requests) > 0 }
	if s.compare && s.named(owners) && !s.named(belongs) {
		e.Problems = append(e.Problems, "it does not match any certificate in the given files")
	}
	return e
}

func (s *survey) revocations(name string, l *x509.RevocationList) entry {
	e := entry{File: name, Kind: "list of revoked certificates (CRL)", SignedBy: issue.Name(l.Issuer)}
	for _, r := range l.RevokedCertificateEntries {
		e.Revoked = append(e.Revoked, fmt.Sprintf("%x", r.SerialNumber))
	}
	hasIssuer := func(f file) bool {
		return slices.ContainsFunc(f.Certificates, func(ca *x509.Certificate) bool {
			return ca.CheckSignature(l.SignatureAlgorithm, l.RawTBSRevocationList, l.Signature) == nil
		})
	}
	if s.compare && s.named(hasAuthority) && !s.named(hasIssuer) {
		e.Problems = append(e.Problems, "it was not issued by any CA in the given files")
	}
	return e
}

func (s *survey) request(name string, r *x509.CertificateRequest) entry {
	hosts := issue.Hosts(&x509.Certificate{DNSNames: r.DNSNames, IPAddresses: r.IPAddresses})
	return entry{
		File: name, Kind: "request for a certificate, which an authority has to sign", Name: issue.Name(r.Subject),
		Hosts: hosts, KeyFile: s.keyFile(r.PublicKey),
	}
}

func kind(c *x509.Certificate) string {
	uses := func(u x509.ExtKeyUsage) bool {
		return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 || slices.Contains(c.ExtKeyUsage, u) ||
			slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
	}
	server, client := uses(x509.ExtKeyUsageServerAuth), uses(x509.ExtKeyUsageClientAuth)
	switch {
	case c.IsCA && len(c.ExtKeyUsage) == 0:
		return "certificate of an authority (CA)"
	case server && client:
		return "certificate for a member or another server, and for a client"
	case server:
		return "certificate for a server only"
	case client:
		return "certificate for a client only"
	}
	return "certificate for neither servers nor clients"
}

// signer returns who signed a certificate, and in which of the files its certificate is.
func (s *survey) signer(c *x509.Certificate) (name, file string) {
	if c.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil {
		return "itself", ""
	}
	for _, f := range s.files {
		if signed(f, c) {
			return issue.Name(c.Issuer), f.name
		}
	}
	return issue.Name(c.Issuer), ""
}

func (s *survey) keyFile(public crypto.PublicKey) string {
	for _, f := range s.files {
		if hasKey(f, public) {
			return f.name
		}
	}
	return ""
}

// listWith returns the file with a list in which the authority of c revoked it.
func (s *survey) listWith(c *x509.Certificate) string {
	for _, f := range s.files {
		for _, l := range f.Lists {
			if l.Issuer.String() == c.Issuer.String() && issue.Lists(l, c) {
				return f.name
			}
		}
	}
	return ""
}

// named says whether one of the named files is such.
func (s *survey) named(such func(file) bool) bool {
	return slices.ContainsFunc(s.files, func(f file) bool { return f.named && such(f) })
}

func hasKey(f file, public crypto.PublicKey) bool {
	return slices.ContainsFunc(f.Keys, func(k crypto.Signer) bool { return pemfile.Belongs(k, public) })
}

func hasAuthority(f file) bool {
	return slices.ContainsFunc(f.Certificates, func(c *x509.Certificate) bool { return c.IsCA })
}

// signed says whether an authority in f signed c.
func signed(f file, c *x509.Certificate) bool {
	return slices.ContainsFunc(f.Certificates, func(ca *x509.Certificate) bool { return c.CheckSignatureFrom(ca) == nil })
}

// hasOwner says whether f has a certificate or a request of a key.
func hasOwner(f file, k crypto.Signer) bool {
	return slices.ContainsFunc(f.Certificates, func(c *x509.Certificate) bool { return pemfile.Belongs(k, c.PublicKey) }) ||
		slices.ContainsFunc(f.Requests, func(r *x509.CertificateRequest) bool { return pemfile.Belongs(k, r.PublicKey) })
}
