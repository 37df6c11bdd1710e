package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// shown returns the name in the certificate that a side shows.
func shown(t testing.TB, s *Side, ca pair) string {
	t.Helper()
	m := meet(s.Server(), dialer(ca, "n1", ca.member(t, "n2")))
	m.accepted(t)
	return m.client.PeerCertificates[0].Subject.CommonName
}

// generation is a certificate for n1 with another common name.
func generation(t testing.TB, ca pair, name string) pair {
	return ca.sign(t, x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{"n1"}, ExtKeyUsage: forBoth})
}

// isClosed tells whether a channel is closed.
func isClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// TestReload exchanges certificate and key, in both orders. A certificate is not used before its key has arrived.
func TestReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, f, l := newAuthority(t, "CA"), newFolder(t), &log{}
		s, err := Open(Clients, f.member(generation(t, ca, "first")), Policy{}, l.logger())
		if err != nil {
			t.Fatal(err)
		}
		run(t, s)
		changed := s.Changed()

		second := generation(t, ca, "second")
		f.write("c.pem", second.certPEM())
		looks(9)
		if got := shown(t, s, ca); got != "first" || isClosed(changed) || len(s.Problems()) > 0 {
			t.Fatalf("without its key: shows %s; problems: %q", got, s.Problems())
		}
		looks(2)
		wantText(t, one(t, s.Problems()), "the changed files were rejected, and the previous ones stay in use: --key-file",
			"k.pem does not match --cert-file", "issued for second")
		looks(5)
		if n := strings.Count(l.String(), "does not match"); n != 1 {
			t.Errorf("logged %d times:\n%s", n, l)
		}
		f.write("k.pem", second.keyPEM(t))
		looks(1)
		if got := shown(t, s, ca); got != "second" || !isClosed(changed) || len(s.Problems()) > 0 {
			t.Fatalf("with its key: shows %s; problems: %q", got, s.Problems())
		}

		changed = s.Changed()
		third := generation(t, ca, "third")
		f.write("k.pem", third.keyPEM(t))
		looks(1)
		if got := shown(t, s, ca); got != "second" || isClosed(changed) {
			t.Fatalf("without its certificate: shows %s", got)
		}
		f.write("c.pem", third.certPEM())
		looks(1)
		if got := shown(t, s, ca); got != "third" || !isClosed(changed) {
			t.Fatalf("with its certificate: shows %s", got)
		}
		looks(5)
		if isClosed(s.Changed()) {
			t.Error("reports a change that there was not")
		}
	})
}

// TestUnreadable: files that are gone or cut off change nothing, and neither do those that return.
func TestUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, f := newAuthority(t, "CA"), newFolder(t)
		n1 := generation(t, ca, "first")
		files := f.member(n1)
		files.CA = f.write("ca.pem", ca.certPEM())
		s := open(t, Clients, files, Policy{})
		run(t, s)
		changed := s.Changed()
		if err := os.Remove(files.Cert); err != nil {
			t.Fatal(err)
		}
		looks(12)
		wantText(t, one(t, s.Problems()), "c.pem does not exist")
		f.write("c.pem", n1.certPEM())
		f.write("ca.pem", ca.certPEM(), newAuthority(t, "New CA").certPEM()[:200])
		looks(12)
		wantText(t, one(t, s.Problems()), "ca.pem is corrupt or truncated")
		f.write("ca.pem", ca.certPEM())
		looks(1)
		if p := s.Problems(); len(p) > 0 || isClosed(changed) {
			t.Errorf("problems: %q", p)
		}
		shown(t, s, ca)
	})
}

// TestLinks exchanges all files at once, as Kubernetes does: they are links into a folder, itself a link, that is replaced.
func TestLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, f := newAuthority(t, "CA"), newFolder(t)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range []string{"first", "second"} {
			must(os.Mkdir(f.path(name), 0o700))
			p := generation(t, ca, name)
			f.write(name+"/tls.crt", p.certPEM())
			f.write(name+"/tls.key", p.keyPEM(t))
		}
		must(os.Symlink("first", f.path("..data")))
		must(os.Symlink("..data/tls.crt", f.path("tls.crt")))
		must(os.Symlink("..data/tls.key", f.path("tls.key")))
		s := open(t, Clients, Files{Cert: f.path("tls.crt"), Key: f.path("tls.key")}, Policy{})
		run(t, s)
		must(os.Symlink("second", f.path("..new")))
		must(os.Rename(f.path("..new"), f.path("..data")))
		looks(1)
		if got := shown(t, s, ca); got != "second" {
			t.Errorf("shows %s", got)
		}
	})
}

// TestNewAuthority exchanges the authority of two members in three steps. They reach each other after each, in both directions.
func TestNewAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before, after := newAuthority(t, "Old CA"), newAuthority(t, "New CA")
		var (
			names   = []string{"n1", "n2"}
			folders []folder
			sides   []*Side
		)
		for _, name := range names {
			f := newFolder(t)
			files := f.member(before.member(t, name))
			files.CA = f.write("ca.pem", before.certPEM())
			s := open(t, Peers, files, Policy{})
			run(t, s)
			folders, sides = append(folders, f), append(sides, s)
		}
		for step, change := range []func(f folder, name string){
			func(f folder, _ string) { f.write("ca.pem", before.certPEM(), after.certPEM()) },
			func(f folder, name string) { f.member(after.member(t, name)) },
			func(f folder, _ string) { f.write("ca.pem", after.certPEM()) },
		} {
			for i, f := range folders {
				change(f, names[i])
				looks(1)
				for from := range sides {
					to := 1 - from
					if m := meet(sides[to].Server(), sides[from].Client(names[to])); m.serverErr != nil || m.clientErr != nil {
						t.Fatalf("step %d on %s: %s dials %s: %v; %v", step+1, names[i], names[from], names[to], m.serverErr, m.clientErr)
					}
				}
			}
		}
		if m := meet(sides[0].Server(), dialer(after, "n1", before.member(t, "n3"))); m.serverErr == nil {
			t.Error("the old authority still counts")
		}
	})
}

// TestWrongOrder: a member that took these files would not reach the others any more.
func TestWrongOrder(t *testing.T) {
	for name, change := range map[string]func(testing.TB, folder, pair){
		"certificate first": func(t testing.TB, f folder, after pair) { f.member(after.member(t, "n1")) },
		"authority first":   func(_ testing.TB, f folder, after pair) { f.write("ca.pem", after.certPEM()) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				before, after := newAuthority(t, "Old CA"), newAuthority(t, "New CA")
				f := newFolder(t)
				files := f.member(before.member(t, "n1"))
				files.CA = f.write("ca.pem", before.certPEM())
				s := open(t, Peers, files, Policy{})
				run(t, s)
				change(t, f, after)
				looks(12)
				meet(s.Server(), dialer(before, "n1", before.member(t, "n2"))).accepted(t)
				wantText(t, one(t, s.Problems()), "c.pem was issued by", "ca.pem has only", "first give all members and clients a CA file with both CAs")
			})
		})
	}
}

// TestNewClientCertificate: what is true of the one certificate is true of the other.
func TestNewClientCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := newAuthority(t, "CA")
		f, n1 := newFolder(t), ca.member(t, "n1")
		files := f.member(n1)
		files.CA = f.write("ca.pem", ca.certPEM())
		files.ClientCert, files.ClientKey = f.write("c2.pem", n1.certPEM()), f.write("k2.pem", n1.keyPEM(t))
		s := open(t, Peers, files, Policy{})
		run(t, s)
		stranger := newAuthority(t, "Other CA").member(t, "n1")
		f.write("c2.pem", stranger.certPEM())
		f.write("k2.pem", stranger.keyPEM(t))
		looks(12)
		wantText(t, one(t, s.Problems()), "--peer-client-cert-file", `c2.pem was issued by "Other CA", but --peer-trusted-ca-file`)
	})
}

// TestNewButNotValid: a certificate that is not valid replaces only one that is not valid either.
func TestNewButNotValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, f := newAuthority(t, "CA"), newFolder(t)
		s := open(t, Clients, f.member(generation(t, ca, "first")), Policy{})
		run(t, s)
		certificate := func(name string, from, to time.Duration) pair {
			return ca.sign(t, x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{"n1"}, ExtKeyUsage: forBoth,
				NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(to)})
		}
		current := func() string { return title(s.current.Load().own.leaf()) }

		f.member(certificate("expired", -72*time.Hour, -49*time.Hour))
		looks(12)
		wantText(t, one(t, s.Problems()), "c.pem (issued for expired on ", ") expired 2 days ago")
		if current() != "first" {
			t.Fatalf("uses %s", current())
		}

		f.member(certificate("soon", time.Minute, 2*time.Minute))
		looks(50)
		wantText(t, one(t, s.Problems()), "c.pem (issued for soon on ", ") becomes valid in less than an hour, by this machine's clock")
		looks(11)
		if current() != "soon" {
			t.Fatalf("uses %s although its time has come", current())
		}

		looks(70)
		f.member(certificate("late", -72*time.Hour, -time.Hour))
		looks(1)
		if current() != "late" {
			t.Fatalf("uses %s, which has expired too", current())
		}
	})
}

// TestNewList: an open connection is not accepted any more once its certificate is revoked.
func TestNewList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := newAuthority(t, "CA")
		alice, bob := ca.client(t, "alice"), ca.client(t, "bob")
		f := newFolder(t)
		files := f.member(ca.member(t, "n1"))
		files.CA, files.CRL = f.write("ca.pem", ca.certPEM()), f.write("crl", crlPEM(ca.revoke(t)))
		s := open(t, Clients, files, Policy{})
		run(t, s)
		a, b := meet(s.Server(), dialer(ca, "n1", alice)), meet(s.Server(), dialer(ca, "n1", bob))
		a.accepted(t)
		b.accepted(t)
		if err := s.Accepts(a.server); err != nil {
			t.Fatal(err)
		}
		changed := s.Changed()
		f.write("crl", crlPEM(ca.revoke(t, alice)))
		<-changed
		wantError(t, s.Accepts(a.server), `"alice"`, "is revoked")
		if err := s.Accepts(b.server); err != nil {
			t.Error(err)
		}
	})
}
