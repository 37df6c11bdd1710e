package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
)

const selfSignedName = "QuorumKV, self-signed"

// SelfSigned returns the files of a certificate that a member signs itself, for --auto-tls and --peer-auto-tls. It is for the
// given names and addresses, and for the machine itself. The files stay in dir. After two thirds of its life, and if a host is
// missing, a new one is made.
func SelfSigned(port Port, dir string, hosts []string, years int, logger hclog.Logger) (Files, error) {
	if years < 1 {
		return Files{}, errors.New("--self-signed-cert-validity must be at least 1 (year)")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return Files{}, err
	}
	info, err := os.Stat(dir)
	if err != nil {
		return Files{}, err
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		logger.Warn("the directory with this member's private keys is accessible to other users: restrict "+
			"it with chmod 700", "folder", dir,
			"mode", fmt.Sprintf("%#o", mode))
	}
	files := Files{Cert: filepath.Join(dir, string(port)+".crt"), Key: filepath.Join(dir, string(port)+".key")}
	hosts = append([]string{"localhost", "127.0.0.1", "::1"}, hosts...)
	if usable(port.files(files), hosts) {
		return files, nil
	}
	cert, key, err := sign(hosts, years)
	if err != nil {
		return Files{}, err
	}
	// A crash between the two leaves files that do not belong together. The next start replaces them.
	if err := errors.Join(os.WriteFile(files.Key, key, 0o600), os.WriteFile(files.Cert, cert, 0o644)); err != nil {
		return Files{}, err
	}
	logger.Info("generated a self-signed certificate: connections are encrypted, but clients cannot verify this "+
		"member's identity", "file", files.Cert)
	return files, nil
}

// usable tells whether the files hold a certificate for all hosts that is not about to end.
func usable(files [roles]*file, hosts []string) bool {
	for _, f := range files {
		if f.read() != nil {
			return false
		}
	}
	id, err := newIdentity(files[certRole], files[keyRole])
	if err != nil {
		return false
	}
	cert, now := id.leaf(), time.Now()
	renew := cert.NotBefore.Add(cert.NotAfter.Sub(cert.NotBefore) / 3 * 2)
	return now.After(cert.NotBefore) && now.Before(renew) &&
		!slices.ContainsFunc(hosts, func(h string) bool { return !unspecified(h) && cert.VerifyHostname(h) != nil })
}

// unspecified tells whether a host stands for all addresses of the machine. Nobody dials it, so no certificate is for it.
func unspecified(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

func sign(hosts []string, years int) (certPEM, keyPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	now := time.Now()
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: selfSignedName},
		NotBefore:   now.Add(-time.Hour), // the clocks of clients may be behind
		NotAfter:    now.AddDate(years, 0, 0),
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		// Some clients trust a file only if it is that of an authority.
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
	}
	for _, h := range hosts {
		switch ip := net.ParseIP(h); {
		case unspecified(h):
		case ip != nil:
			template.IPAddresses = append(template.IPAddresses, ip)
		default:
			template.DNSNames = append(template.DNSNames, h)
		}
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}
