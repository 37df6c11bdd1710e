// Package issue makes the certificates of a cluster: an authority (CA), and what it signs for members and for users.
//
//	ca.crt, ca.key                     the authority; everybody gets the first, nobody the second
//	NAME.crt, NAME.key                 a member
//	client-USER.crt, client-USER.key   a user
//	ca.crl                             what was revoked
//	issued/                            a copy of each certificate, so that all of a key can be revoked
//
// Each file is written beside its place, synced and renamed. A renewed certificate keeps its key, so that one step replaces it.
// Before a new key the old certificate is removed. So a certificate and a key that are there always belong together.
package issue

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
)

const (
	caYears = 10
	years   = 1

	// clocksDiffer is how far the clock of another machine may be behind when it gets a new certificate.
	clocksDiffer = time.Hour

	// caName begins the names of all authorities that are made here.
	caName = "QuorumKV CA "
)

// Errors of Folder. Others are about single files.
var (
	ErrNoCA      = errors.New("the CA does not exist yet")
	ErrCAExpired = errors.New("the CA has expired")
	ErrNoHosts   = errors.New("a member's first certificate needs the host names or addresses at which the member is reached")
	ErrName      = errors.New("that name is reserved for other files in the directory")
)

// Folder is a folder with an authority and what it signed.
type Folder struct {
	Dir string
	Now time.Time // when its certificates are made; the present if zero

	step func(what string) error // for tests: called before each change of a file
}

// Issued is a certificate that was made, with its files.
type Issued struct {
	CertFile, KeyFile string
	Cert              *x509.Certificate
	Old               *x509.Certificate // what it replaces, or nil
	NewKey            bool
}

func (f Folder) now() time.Time {
	if f.Now.IsZero() {
		return time.Now()
	}
	return f.Now
}

func (f Folder) file(name string) string { return filepath.Join(f.Dir, name) }

// CAFile is the certificate of the authority.
func (f Folder) CAFile() string { return f.file("ca.crt") }

func (f Folder) caKeyFile() string { return f.file("ca.key") }

// Init makes an authority. One that outlives what it signs stays as it is. Another is renewed: it keeps its name and its key, so
// that what it signed is valid with the old file and with the new one.
func (f Folder) Init() (Issued, error) {
	made := Issued{CertFile: f.CAFile(), KeyFile: f.caKeyFile()}
	old, err := readCertificate(made.CertFile)
	if err != nil {
		return made, err
	}
	if made.Old = old; old != nil && old.NotAfter.After(f.now().AddDate(years, 0, 0)) {
		made.Cert = old
		return made, nil
	}
	wanted := &x509.Certificate{
		NotAfter: f.now().AddDate(caYears, 0, 0),
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature,
		IsCA:     true, BasicConstraintsValid: true, MaxPathLenZero: true,
	}
	var key crypto.Signer
	if old != nil {
		ca, err := f.authority()
		if err != nil {
			return made, err
		}
		key, wanted.RawSubject, wanted.SubjectKeyId = ca.key, old.RawSubject, old.SubjectKeyId
	} else {
		if key, err = readKey(made.KeyFile); err != nil {
			return made, err
		}
		if made.NewKey = key == nil; made.NewKey {
			if key, err = f.makeKey(made.KeyFile); err != nil {
				return made, err
			}
		}
		if wanted.Subject.CommonName, err = nameOf(key.Public()); err != nil {
			return made, err
		}
	}
	if made.Cert, err = f.sign(wanted, key.Public(), authority{cert: wanted, key: key}); err != nil {
		return made, err
	}
	list, err := f.revoked()
	if err != nil {
		return made, err
	}
	// A renewed authority needs one that is valid as long. A new one's is empty: members can have the file from the start.
	if err := f.writeList(authority{cert: made.Cert, key: key}, list); err != nil {
		return made, err
	}
	return made, f.writeCertificate(made.CertFile, made.Cert)
}

// nameOf names an authority by its key, so that messages can tell two apart.
func nameOf(key crypto.PublicKey) (string, error) {
	der, err := x509.MarshalPKIXPublicKey(key)
	print := sha256.Sum256(der)
	return fmt.Sprintf("%s%x", caName, print[:3]), err
}

// Member makes or renews the certificate of a member, for servers and clients. It is for the given host names and addresses and
// for localhost; without any, for the same as before.
func (f Folder) Member(name string, hosts []string) (Issued, error) {
	if name == "" || strings.EqualFold(name, "ca") || strings.HasPrefix(strings.ToLower(name), "client-") {
		return Issued{}, ErrName
	}
	wanted := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if err := setHosts(wanted, hosts); err != nil {
		return Issued{}, err
	}
	return f.issue(fileName(name), wanted, len(hosts) == 0)
}

// Client makes or renews the certificate with which a user logs in.
func (f Folder) Client(user string) (Issued, error) {
	return f.issue("client-"+fileName(user), &x509.Certificate{
		Subject:     pkix.Name{CommonName: user},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, true)
}

// issue signs what is wanted or, to renew, what the old certificate was for.
func (f Folder) issue(base string, wanted *x509.Certificate, renew bool) (Issued, error) {
	made := Issued{CertFile: f.file(base + ".crt"), KeyFile: f.file(base + ".key")}
	ca, err := f.validAuthority()
	if err != nil {
		return made, err
	}
	if made.Old, err = readCertificate(made.CertFile); err != nil {
		return made, err
	}
	if renew {
		if wanted, err = f.sameAs(made.Old, wanted); err != nil {
			return made, err
		}
	}
	key, err := f.keyFor(&made)
	if err != nil {
		return made, err
	}
	wanted.NotAfter = f.now().AddDate(years, 0, 0)
	if end := ca.cert.NotAfter; end.Before(wanted.NotAfter) {
		wanted.NotAfter = end
	}
	if made.Cert, err = f.sign(wanted, key.Public(), ca); err != nil {
		return made, err
	}
	if err := f.writeCertificate(f.issuedFile(made.Cert), made.Cert); err != nil {
		return made, err
	}
	return made, f.writeCertificate(made.CertFile, made.Cert)
}

// sameAs returns what old was for. If there is none, a member's last certificate counts: the command that removed it may have been
// interrupted.
func (f Folder) sameAs(old, wanted *x509.Certificate) (*x509.Certificate, error) {
	if old == nil && slices.Contains(wanted.ExtKeyUsage, x509.ExtKeyUsageServerAuth) {
		all, err := f.issued(func(c *x509.Certificate) bool {
			return c.Subject.CommonName == wanted.Subject.CommonName && len(Hosts(c)) > 0
		})
		if err != nil {
			return nil, err
		}
		if len(all) == 0 {
			return nil, ErrNoHosts
		}
		old = slices.MaxFunc(all, func(a, b *x509.Certificate) int { return a.NotBefore.Compare(b.NotBefore) })
	}
	if old == nil {
		return wanted, nil
	}
	return &x509.Certificate{
		RawSubject: old.RawSubject, KeyUsage: old.KeyUsage, ExtKeyUsage: old.ExtKeyUsage,
		DNSNames: old.DNSNames, IPAddresses: old.IPAddresses, EmailAddresses: old.EmailAddresses, URIs: old.URIs,
	}, nil
}

// keyFor returns the key that is there, or a new one if there is none or a certificate of it was revoked.
func (f Folder) keyFor(made *Issued) (crypto.Signer, error) {
	key, err := readKey(made.KeyFile)
	if err != nil {
		return nil, err
	}
	if key != nil {
		if revoked, err := f.isRevoked(key.Public(), made.Old); err != nil || !revoked {
			return key, err
		}
	}
	made.NewKey = true
	if made.Old != nil {
		if err := f.remove(made.CertFile); err != nil {
			return nil, err
		}
	}
	return f.makeKey(made.KeyFile)
}

// authority is what signs.
type authority struct {
	cert *x509.Certificate
	key  crypto.Signer
}

func (f Folder) authority() (authority, error) {
	cert, err := readCertificate(f.CAFile())
	if err != nil {
		return authority{}, err
	}
	if cert == nil {
		return authority{}, ErrNoCA
	}
	key, err := readKey(f.caKeyFile())
	switch {
	case err != nil:
		return authority{}, err
	case key == nil:
		return authority{}, &fs.PathError{Op: "open", Path: f.caKeyFile(), Err: fs.ErrNotExist}
	case !pemfile.Belongs(key, cert.PublicKey):
		return authority{}, fmt.Errorf("%s is not the private key of %s", f.caKeyFile(), f.CAFile())
	}
	return authority{cert, key}, nil
}

func (f Folder) validAuthority() (authority, error) {
	ca, err := f.authority()
	if err == nil && ca.cert.NotAfter.Before(f.now()) {
		err = ErrCAExpired
	}
	return ca, err
}

func (f Folder) sign(wanted *x509.Certificate, public crypto.PublicKey, by authority) (*x509.Certificate, error) {
	wanted.NotBefore = f.now().Add(-clocksDiffer)
	der, err := x509.CreateCertificate(rand.Reader, wanted, by.cert, public, by.key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

func (f Folder) makeKey(name string) (crypto.Signer, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, f.writeKey(name, der)
}
