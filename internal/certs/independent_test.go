package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// running starts a side with a certificate for n1, a CA file and an empty CRL.
func running(t *testing.T, port Port, ca, own pair) (*Side, folder) {
	t.Helper()
	f := newFolder(t)
	files := f.member(own)
	files.CA, files.CRL = f.write("ca.pem", ca.certPEM()), f.write("crl", crlPEM(ca.revoke(t)))
	s := open(t, port, files, Policy{Hosts: []string{"n1"}})
	run(t, s)
	return s, f
}

// TestCRLWhateverTheOtherFiles: a new CRL applies to open and new connections, in both directions, while the other files cannot be used.
func TestCRLWhateverTheOtherFiles(t *testing.T) {
	for name, spoil := range map[string]func(*testing.T, folder, pair){
		"another CA": func(t *testing.T, f folder, _ pair) { f.member(newAuthority(t, "web").member(t, "n1")) },
		"not valid yet": func(t *testing.T, f folder, ca pair) {
			f.member(ca.sign(t, x509.Certificate{DNSNames: []string{"n1"}, NotBefore: time.Now().Add(time.Hour)}))
		},
		"wrong key":        func(t *testing.T, f folder, ca pair) { f.write("k.pem", ca.keyPEM(t)) },
		"no certificate":   func(_ *testing.T, f folder, _ pair) { os.Remove(f.path("c.pem")) },
		"truncated CA":     func(_ *testing.T, f folder, ca pair) { f.write("ca.pem", ca.certPEM()[:100]) },
		"CA file replaced": func(t *testing.T, f folder, _ pair) { f.write("ca.pem", newAuthority(t, "new").certPEM()) },
	} {
		for _, port := range []Port{Clients, Peers} {
			t.Run(name+", "+string(port), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					ca := newAuthority(t, "CA")
					s, f := running(t, port, ca, ca.member(t, "n1"))
					eve, bob := ca.member(t, "eve"), ca.member(t, "bob")
					eves := open(t, port, newFolder(t).member(eve), Policy{})
					accepted, dialled := meet(s.Server(), dialer(ca, "n1", eve)), meet(eves.Server(), s.Client("eve"))
					other := meet(s.Server(), dialer(ca, "n1", bob))
					accepted.accepted(t)
					dialled.accepted(t)

					spoil(t, f, ca)
					looks(2)
					changed := s.Changed()
					f.write("crl", crlPEM(ca.revoke(t, eve)))
					looks(1)
					if !isClosed(changed) {
						t.Error("open connections are not checked again")
					}
					wantError(t, s.Accepts(accepted.server), "is revoked")
					wantError(t, s.Accepts(dialled.client), "is revoked")
					if err := s.Accepts(other.server); err != nil {
						t.Error(err)
					}
					anyServer := dialer(ca, "n1", eve)
					anyServer.InsecureSkipVerify = true
					if meet(s.Server(), anyServer).serverErr == nil || meet(eves.Server(), s.Client("eve")).clientErr == nil {
						t.Error("a new connection is accepted")
					}
				})
			})
		}
	}
}

// TestCRLOfTheNextCA: a CA rotation in the wrong order must not undo the revocations of the CA that stays trusted.
func TestCRLOfTheNextCA(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before, after := newAuthority(t, "CA"), newAuthority(t, "CA")
		s, f := running(t, Peers, before, before.member(t, "n1"))
		eve := before.member(t, "eve")
		f.write("crl", crlPEM(before.revoke(t, eve)))
		looks(1)
		f.write("ca.pem", after.certPEM())
		for range 3 {
			f.write("crl", crlPEM(after.revoke(t)))
			looks(2)
		}
		wantError(t, meet(s.Server(), dialer(before, "n1", eve)).serverErr, "is revoked")
		if n := len(s.current.Load().revoked.lists); n != 2 {
			t.Errorf("%d CRLs are in force, want one of each CA", n)
		}
		f.member(after.member(t, "n1"))
		looks(1)
		meet(s.Server(), dialer(after, "n1", after.member(t, "n2"))).accepted(t)
		noFindings(t, s)
	})
}

// TestDamagedCRL: the CRL in force stays, and blocks a new CA but not a renewed certificate.
func TestDamagedCRL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, second := newAuthority(t, "CA"), newAuthority(t, "Second CA")
		s, f := running(t, Clients, ca, generation(t, ca, "first"))
		eve := ca.client(t, "eve")
		f.write("crl", crlPEM(ca.revoke(t, eve)))
		looks(1)
		f.write("crl", "")
		f.member(generation(t, ca, "second"))
		looks(12)
		if got := shown(t, s, ca); got != "second" {
			t.Errorf("shows %s", got)
		}
		wantError(t, meet(s.Server(), dialer(ca, "n1", eve)).serverErr, "is revoked")
		wantText(t, one(t, s.Problems()), "--client-crl-file", "is empty")
		f.write("ca.pem", ca.certPEM(), second.certPEM())
		looks(1)
		wantError(t, meet(s.Server(), dialer(ca, "n1", second.client(t, "bob"))).serverErr, "unknown authority")
	})
}

// TestServingCertificateOfAnotherCA: on the client port, the CA file is about clients only.
func TestServingCertificateOfAnotherCA(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, public := newAuthority(t, "CA"), newAuthority(t, "Public CA")
		s, f := running(t, Clients, ca, ca.member(t, "n1"))
		f.member(public.member(t, "n1"))
		looks(12)
		meet(s.Server(), dialer(public, "n1", ca.client(t, "alice"))).accepted(t)
		wantError(t, meet(s.Server(), dialer(public, "n1", public.client(t, "eve"))).serverErr, "unknown authority")
		noFindings(t, s)
	})
}

// TestUnusableRenewal: a certificate that others would refuse is reported and not loaded, until the one in use expires.
func TestUnusableRenewal(t *testing.T) {
	for want, renewed := range map[string]x509.Certificate{
		`is not valid for "n1" of --`:            {DNSNames: []string{"other.example"}, ExtKeyUsage: forBoth},
		"is not valid for server authentication": {DNSNames: []string{"n1"}, ExtKeyUsage: forClients},
	} {
		for _, port := range []Port{Clients, Peers} {
			synctest.Test(t, func(t *testing.T) {
				ca := newAuthority(t, "CA")
				s, f := running(t, port, ca, ca.sign(t, x509.Certificate{
					Subject: pkix.Name{CommonName: "first"}, DNSNames: []string{"n1"}, NotAfter: time.Now().Add(20 * time.Second),
				}))
				renewed.Subject.CommonName = "second"
				f.member(ca.sign(t, renewed))
				looks(12)
				if got := shown(t, s, ca); got != "first" {
					t.Errorf("%s: shows %s", port, got)
				}
				wantText(t, one(t, s.Problems()), "the previous ones stay in use", want)
				looks(10)
				if got := title(s.current.Load().own.leaf()); got != "second" {
					t.Errorf("%s: keeps the expired certificate", port)
				}
			})
		}
	}
}
