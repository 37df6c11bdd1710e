package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
)

func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, f, l := newAuthority(t, "CA"), newFolder(t), &log{}
		n1 := ca.sign(t, x509.Certificate{Subject: pkix.Name{CommonName: "n1"}, DNSNames: []string{"n1", "*.example.org"},
			NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().Add(20 * 24 * time.Hour)})
		files := f.member(n1)
		s, err := Open(Clients, files, Policy{}, l.logger())
		if err != nil {
			t.Fatal(err)
		}
		noFindings(t, s)
		time.Sleep(7*24*time.Hour + time.Minute)
		s.look()
		s.look()
		wantText(t, one(t, s.Warnings()), "--cert-file", "c.pem (issued for n1 on 1 January 1999) expires in 12 days: replace it")
		noProblems(t, s)
		time.Sleep(24 * time.Hour)
		s.look()
		if n := strings.Count(l.String(), "expires in"); n != 2 { // once a day
			t.Errorf("logged %d times:\n%s", n, l)
		}
		time.Sleep(14 * 24 * time.Hour)
		wantText(t, one(t, s.Problems()), "expired 2 days ago: replace it")

		l = &log{}
		late, err := Open(Clients, files, Policy{}, l.logger())
		if err != nil {
			t.Fatalf("does not start with an expired certificate: %v", err)
		}
		wantText(t, one(t, late.Problems()), "expired 2 days ago")
		wantText(t, l.String(), "expired 2 days ago")
	})
}

// TestRenewal: the problem has the command that renews a certificate of quorumctl's.
func TestRenewal(t *testing.T) {
	f := newFolder(t)
	long := issue.Folder{Dir: f.dir, Now: time.Now().AddDate(-1, 0, -2)}
	if _, err := long.Init(); err != nil {
		t.Fatal(err)
	}
	n1, err := long.Member("n1", []string{"n1.example.org"})
	if err != nil {
		t.Fatal(err)
	}
	s := open(t, Peers, Files{Cert: n1.CertFile, Key: n1.KeyFile, CA: long.CAFile()}, Policy{})
	wantText(t, one(t, s.Problems()), "n1.crt (issued for n1 on ", " ago: quorumctl cert member n1 renews it")
}

func TestAuthorityEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		short := pair{}.sign(t, x509.Certificate{Subject: pkix.Name{CommonName: "Short CA"}, IsCA: true, BasicConstraintsValid: true,
			NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().Add(5*24*time.Hour + time.Minute)})
		long := newAuthority(t, "Long CA")
		f := newFolder(t)
		files := f.member(short.member(t, "n1"))
		files.CA = f.write("ca.pem", short.certPEM(), long.certPEM())
		wantText(t, one(t, open(t, Clients, files, Policy{}).Warnings()), `ca.pem: the CA certificate "Short CA" expires in 5 days`)
		f.member(newAuthority(t, "Public CA").member(t, "n1"))
		if p := open(t, Clients, files, Policy{}).Warnings(); len(p) > 0 {
			t.Errorf("clients can still use the other authority, but: %q", p)
		}
		f.write("ca.pem", short.certPEM())
		wantText(t, one(t, open(t, Clients, files, Policy{}).Warnings()), `the CA certificate "Short CA" expires in 5 days`)
	})
}

func TestMetrics(t *testing.T) {
	ca, f := newAuthority(t, "CA"), newFolder(t)
	n1, dial := ca.member(t, "n1"), ca.member(t, "n1")
	files := f.member(n1)
	files.CA, files.CRL = f.write("ca.pem", ca.certPEM()), f.write("crl", crlPEM(ca.revoke(t)))
	peers := files
	peers.ClientCert, peers.ClientKey = f.write("c2.pem", dial.certPEM()), f.write("k2.pem", dial.keyPEM(t))
	s := open(t, Peers, peers, Policy{})
	r := prometheus.NewPedanticRegistry()
	r.MustRegister(open(t, Clients, files, Policy{}), s)
	due := s.current.Load().revoked.lists[0].NextUpdate

	families, err := r.Gather()
	if err != nil || len(families) != 2 || families[0].GetName() != "quorumkv_tls_expiry_notice_seconds" ||
		families[1].GetName() != "quorumkv_tls_not_after_seconds" {
		t.Fatal(families, err)
	}
	got := make(map[string]int64)
	for _, m := range families[1].GetMetric() {
		got[m.GetLabel()[0].GetValue()+" "+m.GetLabel()[1].GetValue()] = int64(m.GetGauge().GetValue())
	}
	want := map[string]int64{
		"client ca": ca.cert.NotAfter.Unix(), "client certificate": n1.cert.NotAfter.Unix(), "client crl": due.Unix(),
		"peer ca": ca.cert.NotAfter.Unix(), "peer certificate": n1.cert.NotAfter.Unix(), "peer crl": due.Unix(),
		"peer client-certificate": dial.cert.NotAfter.Unix(),
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func noProblems(t testing.TB, s *Side) {
	t.Helper()
	if p := s.Problems(); len(p) > 0 {
		t.Errorf("problems: %q", p)
	}
}

func noFindings(t testing.TB, s *Side) {
	t.Helper()
	noProblems(t, s)
	if w := s.Warnings(); len(w) > 0 {
		t.Errorf("warnings: %q", w)
	}
}

// TestShortLivedCertificate: a certificate that is renewed after two thirds of its lifetime never causes a warning.
func TestShortLivedCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n1 := newAuthority(t, "CA").sign(t, x509.Certificate{DNSNames: []string{"n1"}, NotAfter: time.Now().Add(72 * time.Hour)})
		s := open(t, Clients, newFolder(t).member(n1), Policy{})
		time.Sleep(49 * time.Hour)
		noFindings(t, s)
		time.Sleep(13 * time.Hour)
		wantText(t, one(t, s.Warnings()), "expires in 10 hours")
		noProblems(t, s)
	})
}

func TestIntermediateExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root, f := newAuthority(t, "root"), newFolder(t)
		ca := func(name string, left time.Duration) pair {
			return root.sign(t, x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
				NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().Add(left)})
		}
		between, unused := ca("between", 49*time.Hour), ca("unused", -time.Hour)
		n1 := between.member(t, "n1")
		s := open(t, Peers, Files{
			Cert: f.write("all", n1.certPEM(), unused.certPEM(), between.certPEM(), n1.keyPEM(t)), CA: f.write("ca.pem", root.certPEM()),
		}, Policy{})
		noProblems(t, s)
		wantText(t, one(t, s.Warnings()), `the intermediate CA "between" expires in 2 days`)
		if end := s.Ends()[0]; end.What != "certificate" || !end.Time.Equal(between.cert.NotAfter) || end.Time.Sub(end.WarnFrom) != notice {
			t.Errorf("the first end is %v, want the intermediate CA's expiry", end)
		}
		time.Sleep(74 * time.Hour)
		wantText(t, one(t, s.Problems()), `the intermediate CA "between" expired 1 day ago`)
		wantError(t, meet(s.Server(), s.Client("n1")).clientErr, `the CA "between" of its chain expired 1 day ago`)
	})
}
