package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"
)

// TestDescribe: a stranger's certificate cannot forge a line of the log, nor fill it.
func TestDescribe(t *testing.T) {
	var hosts []string
	for range 1000 {
		hosts = append(hosts, strings.Repeat("x", 1000))
	}
	text := describe(&x509.Certificate{
		Subject: pkix.Name{CommonName: "a\n[ERROR] b"}, Issuer: pkix.Name{Organization: []string{"Example"}}, DNSNames: hosts,
	})
	wantText(t, text, `the certificate "a\n[ERROR] b" (issued by "O=Example", for "xxx`, "and 995 more")
	if len(text) > 1000 || strings.Contains(text, "\n") {
		t.Errorf("%d bytes: %s", len(text), text)
	}
}
