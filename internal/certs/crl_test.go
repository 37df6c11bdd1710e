package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"math/big"
	"testing"
	"testing/synctest"
	"time"
)

// revoking opens a side whose authorities and lists are given.
func revoking(t testing.TB, port Port, own pair, authorities, lists string) *Side {
	t.Helper()
	f := newFolder(t)
	files := f.member(own)
	files.CA, files.CRL = f.write("ca.pem", authorities), f.write("crl", lists)
	return open(t, port, files, Policy{})
}

func TestRevoked(t *testing.T) {
	ca, second := newAuthority(t, "CA"), newAuthority(t, "Second CA")
	both := ca.certPEM() + second.certPEM()
	n1, n2 := ca.member(t, "n1"), ca.member(t, "n2")
	alice, bob, carol := ca.client(t, "alice"), second.client(t, "bob"), ca.client(t, "carol")
	lists := crlPEM(ca.revoke(t, alice, n2)) + crlPEM(second.revoke(t, bob))

	s := revoking(t, Clients, n1, both, lists)
	wantError(t, meet(s.Server(), dialer(ca, "n1", alice)).serverErr, `"alice"`, "is revoked")
	wantError(t, meet(s.Server(), dialer(ca, "n1", bob)).serverErr, `"bob"`, "is revoked")
	meet(s.Server(), dialer(ca, "n1", carol)).accepted(t)

	der := revoking(t, Clients, n1, both, string(ca.revoke(t, alice)))
	wantError(t, meet(der.Server(), dialer(ca, "n1", alice)).serverErr, "is revoked")
	meet(der.Server(), dialer(ca, "n1", bob)).accepted(t)

	// Members refuse each other in both directions.
	m1, m2 := revoking(t, Peers, n1, both, lists), revoking(t, Peers, n2, both, lists)
	wantError(t, meet(m1.Server(), dialer(ca, "n1", n2)).serverErr, `"n2"`, "is revoked")
	wantError(t, meet(m2.Server(), m1.Client("n2")).clientErr, `"n2"`, "is revoked")
	wantText(t, one(t, m2.Problems()), "other members with the same settings would reject", "is revoked")
}

// TestForgedList: only the authority that signed a certificate can revoke it.
func TestForgedList(t *testing.T) {
	ca, forger := newAuthority(t, "CA"), newAuthority(t, "CA")
	alice := ca.client(t, "alice")
	s := revoking(t, Clients, ca.member(t, "n1"), ca.certPEM(), crlPEM(forger.revoke(t, alice)))
	meet(s.Server(), dialer(ca, "n1", alice)).accepted(t)
	wantText(t, one(t, s.Problems()), "--client-crl-file", "no CA in --trusted-ca-file", `signed the CRL of "CA"`)
}

// TestRenewedAuthority: the new one has the old one's name, and counts from 1 again.
func TestRenewedAuthority(t *testing.T) {
	before, after := newAuthority(t, "CA"), newAuthority(t, "CA")
	first := x509.Certificate{Subject: pkix.Name{CommonName: "first"}, SerialNumber: big.NewInt(1), ExtKeyUsage: forClients}
	old, current := before.sign(t, first), after.sign(t, first)
	s := revoking(t, Clients, after.member(t, "n1"), before.certPEM()+after.certPEM(), crlPEM(before.revoke(t, old)))
	wantError(t, meet(s.Server(), dialer(after, "n1", old)).serverErr, "is revoked")
	meet(s.Server(), dialer(after, "n1", current)).accepted(t)
}

// TestRevokedAuthority: what a revoked authority signed is refused, whoever shows its certificate.
func TestRevokedAuthority(t *testing.T) {
	root := newAuthority(t, "root")
	between := root.authority(t, "between")
	alice := between.client(t, "alice")
	list := crlPEM(root.revoke(t, between))

	s := revoking(t, Clients, root.member(t, "n1"), root.certPEM(), list)
	wantError(t, meet(s.Server(), dialer(root, "n1", alice, between)).serverErr, `"between"`, "is revoked")

	s = revoking(t, Clients, root.member(t, "n1"), between.certPEM()+root.certPEM(), list)
	wantError(t, meet(s.Server(), dialer(root, "n1", alice)).serverErr, `"alice"`, "is not valid, because", `"between"`,
		"is revoked")
}

// TestListBetween: the list of an authority counts that only the clients show.
func TestListBetween(t *testing.T) {
	root := newAuthority(t, "root")
	between := root.authority(t, "between")
	alice := between.client(t, "alice")
	s := revoking(t, Clients, root.member(t, "n1"), root.certPEM(), crlPEM(between.revoke(t, alice)))
	wantError(t, meet(s.Server(), dialer(root, "n1", alice, between)).serverErr, `"alice"`, "is revoked")
	noFindings(t, s)
	wantText(t, one(t, s.inspect().notes), `the CRL of "between" applies only to certificates that are presented together with`)

	f, n1 := newFolder(t), between.member(t, "n1")
	s = open(t, Clients, Files{
		Cert: f.write("all", n1.certPEM(), between.certPEM(), n1.keyPEM(t)), CA: f.write("ca.pem", root.certPEM()),
		CRL: f.write("crl", crlPEM(between.revoke(t, alice))),
	}, Policy{})
	noFindings(t, s)
	if notes := s.inspect().notes; len(notes) > 0 {
		t.Errorf("the member's own chain verifies the CRL, but: %q", notes)
	}
}

// TestFallenAuthorities: the file names an authority before the revoked one that signed it.
func TestFallenAuthorities(t *testing.T) {
	root := newAuthority(t, "root")
	upper := root.authority(t, "upper")
	lower := upper.authority(t, "lower")
	s := revoking(t, Clients, root.member(t, "n1"), lower.certPEM()+upper.certPEM()+root.certPEM(), crlPEM(root.revoke(t, upper)))
	wantError(t, meet(s.Server(), dialer(root, "n1", lower.client(t, "alice"))).serverErr,
		`"alice"`, "is not valid, because", `"lower"`)
}

// TestTakenBack: an entry can say that a certificate is valid again.
func TestTakenBack(t *testing.T) {
	ca := newAuthority(t, "CA")
	alice := ca.client(t, "alice")
	list := ca.list(t, x509.RevocationListEntry{
		SerialNumber: alice.cert.SerialNumber, RevocationTime: time.Now(), ReasonCode: removeFromCRL})
	s := revoking(t, Clients, ca.member(t, "n1"), ca.certPEM(), crlPEM(list))
	meet(s.Server(), dialer(ca, "n1", alice)).accepted(t)
}

func TestOldList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := newAuthority(t, "CA")
		alice := ca.client(t, "alice")
		s := revoking(t, Clients, ca.member(t, "n1"), ca.certPEM(), crlPEM(ca.revoke(t, alice)))
		noFindings(t, s)
		time.Sleep(9 * 24 * time.Hour)
		wantError(t, meet(s.Server(), dialer(ca, "n1", alice)).serverErr, "is revoked")
		wantText(t, one(t, s.Warnings()), `the CRL of "CA" is still enforced, but its next update was due 2 days ago`)
		noProblems(t, s)
	})
}

// TestIssuerEncoding: cfssl writes the issuer of a CRL as a PrintableString, although openssl gave the CA a UTF8String.
func TestIssuerEncoding(t *testing.T) {
	subject, err := asn1.Marshal(pkix.RDNSequence{{{
		Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: asn1.RawValue{Tag: asn1.TagUTF8String, Bytes: []byte("ca")},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	ca := pair{}.sign(t, x509.Certificate{RawSubject: subject, IsCA: true, BasicConstraintsValid: true})
	reencoded := *ca.cert
	reencoded.RawSubject = nil
	eve := ca.member(t, "eve")
	list := pair{&reencoded, ca.key}.revoke(t, eve)
	for _, port := range []Port{Clients, Peers} {
		s := revoking(t, port, ca.member(t, "n1"), ca.certPEM(), crlPEM(list))
		if string(s.current.Load().revoked.lists[0].RawIssuer) == string(subject) {
			t.Fatal("the test needs two encodings")
		}
		wantError(t, meet(s.Server(), dialer(ca, "n1", eve)).serverErr, "is revoked")
		meet(s.Server(), dialer(ca, "n1", ca.member(t, "n2"))).accepted(t)
		if p := s.Problems(); len(p) > 0 {
			t.Errorf("problems: %q", p)
		}
	}
}

// TestJoinedLists: every CRL of a file is enforced, whatever the encodings of the files that were joined.
func TestJoinedLists(t *testing.T) {
	first, second := newAuthority(t, "First"), newAuthority(t, "Second")
	alice, bob := first.client(t, "alice"), second.client(t, "bob")
	a, b := first.revoke(t, alice), second.revoke(t, bob)
	for name, lists := range map[string]string{
		"DER, DER": string(a) + string(b), "DER, PEM": string(a) + crlPEM(b), "PEM, DER": crlPEM(a) + string(b),
		"PEM, UTF-16": crlPEM(a) + utf16LE(crlPEM(b)), "base64": base64.StdEncoding.EncodeToString([]byte(string(a) + string(b))),
	} {
		t.Run(name, func(t *testing.T) {
			s := revoking(t, Clients, first.member(t, "n1"), first.certPEM()+second.certPEM(), lists)
			wantError(t, meet(s.Server(), dialer(first, "n1", alice)).serverErr, "is revoked")
			wantError(t, meet(s.Server(), dialer(first, "n1", bob)).serverErr, "is revoked")
		})
	}
	_, err := parse([]byte(string(a) + string(b[:len(b)/2])))
	wantError(t, err, "corrupt or truncated")
	for _, old := range []string{crlPEM(version1List(t)), string(version1List(t))} {
		s := revoking(t, Clients, first.member(t, "n1"), first.certPEM(), crlPEM(a)+old)
		wantText(t, one(t, s.Problems()), "also contains a version 1 revocation list, which is ignored")
	}
}
