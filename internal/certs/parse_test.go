package certs

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"strings"
	"testing"
	"unicode/utf16"
)

func utf16LE(s string) string {
	var b strings.Builder
	b.WriteString("\xff\xfe")
	for _, u := range utf16.Encode([]rune(s)) {
		b.WriteByte(byte(u))
		b.WriteByte(byte(u >> 8))
	}
	return b.String()
}

// TestParse reads files as people save them.
func TestParse(t *testing.T) {
	ca := newAuthority(t, "CA")
	n1 := ca.member(t, "n1")
	sec1, err := x509.MarshalECPrivateKey(n1.key.(*ecdsa.PrivateKey))
	if err != nil {
		t.Fatal(err)
	}
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	ecPEM := string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: sec1}))
	rsaPEM := string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(rsaKey)}))
	cert, key, list := n1.certPEM(), n1.keyPEM(t), ca.revoke(t, n1)
	for name, c := range map[string]struct {
		data               string
		certs, keys, lists int
	}{
		"plain":                {cert, 1, 0, 0},
		"byte order mark":      {"\xef\xbb\xbf" + cert, 1, 0, 0},
		"Windows lines":        {strings.ReplaceAll(cert, "\n", "\r\n"), 1, 0, 0},
		"UTF-16":               {utf16LE(cert), 1, 0, 0},
		"text around":          {"Certificate:\n  Data:\n" + cert + "the end\n", 1, 0, 0},
		"indented":             {"    " + strings.ReplaceAll(cert, "\n", "\n    "), 1, 0, 0},
		"joined":               {strings.TrimSpace(cert) + ca.certPEM(), 2, 0, 0},
		"certificate, key":     {cert + key, 1, 1, 0},
		"SEC 1 with a curve":   {"-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n" + ecPEM, 0, 1, 0},
		"PKCS #1":              {rsaPEM, 0, 1, 0},
		"lists":                {crlPEM(list) + crlPEM(list), 0, 0, 2},
		"DER certificate":      {string(n1.cert.Raw), 1, 0, 0},
		"DER list":             {string(list), 0, 0, 1},
		"two byte order marks": {"\xef\xbb\xbf" + cert + "\xef\xbb\xbf" + cert, 2, 0, 0},
		"the same in one line": {"\xef\xbb\xbf" + strings.TrimSpace(cert) + "\xef\xbb\xbf" + cert, 2, 0, 0},
		"BEGIN in a comment":   {"# starts with -----BEGIN CERTIFICATE-----\n" + cert, 1, 0, 0},
		"commented out":        {"# " + strings.ReplaceAll(cert, "\n", "\n# ") + "\n" + cert, 1, 0, 0},
		"cfssl gencrl":         {base64.StdEncoding.EncodeToString(list) + "\n", 0, 0, 1},
		"DER key":              {string(sec1), 0, 1, 0},
	} {
		got, err := parse([]byte(c.data))
		if err != nil || len(got.Certificates) != c.certs || len(got.Keys) != c.keys || len(got.Lists) != c.lists {
			t.Errorf("%s: %v, %v; want %d, %d, %d", name, got, err, c.certs, c.keys, c.lists)
		}
	}
	_, err = parse([]byte(cert + "text" + cert)) // a block that cannot be read is not a comment
	wantError(t, err, "corrupt or truncated")
}

func FuzzParse(f *testing.F) {
	ca := newAuthority(f, "CA")
	f.Add([]byte(ca.certPEM() + ca.keyPEM(f)))
	f.Add([]byte(crlPEM(ca.revoke(f, ca))))
	f.Add([]byte(utf16LE(ca.certPEM())))
	f.Add(ca.cert.Raw)
	f.Add([]byte("-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n"))
	f.Add([]byte{0x30, 0x82, 1, 1, 2, 1, 3, 4})
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := parse(data)
		if err != nil {
			return
		}
		_ = c.String()
		var clean bytes.Buffer
		write := func(kind string, der []byte) {
			if err := pem.Encode(&clean, &pem.Block{Type: kind, Bytes: der}); err != nil {
				t.Fatal(err)
			}
		}
		for _, cert := range c.Certificates {
			write("CERTIFICATE", cert.Raw)
			_ = describe(cert)
		}
		for _, l := range c.Lists {
			write("X509 CRL", l.Raw)
		}
		for _, key := range c.Keys {
			der, err := x509.MarshalPKCS8PrivateKey(crypto.PrivateKey(key))
			if err != nil {
				t.Fatal(err)
			}
			write("PRIVATE KEY", der)
		}
		if clean.Len() == 0 {
			return
		}
		again, err := parse(clean.Bytes())
		if err != nil || len(again.Certificates) != len(c.Certificates) || len(again.Keys) != len(c.Keys) ||
			len(again.Lists) != len(c.Lists) {
			t.Fatalf("%v became %v, %v", c, again, err)
		}
	})
}
