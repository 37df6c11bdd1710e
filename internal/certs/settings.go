package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/tlsutil"

	"github.com/quorumkv/quorumkv/internal/cli/spelling"
)

// checkSettings finds settings that contradict each other, or that somebody relies on although they have no effect.
func (s *Side) checkSettings() error {
	f, p, flag := s.files, s.policy, s.port.flag
	switch {
	case !f[certRole].given() && !p.SelfSigned:
		return fmt.Errorf("needs %s and %s; create the files with quorumctl cert, or use %s for tests",
			flag("cert-file"), flag("key-file"), flag("auto-tls"))
	case f[clientKeyRole].given() && !f[clientCertRole].given():
		return fmt.Errorf("%s needs %s", f[clientKeyRole], flag("client-cert-file"))
	case len(p.AllowedCNs) > 0 && len(p.AllowedHostnames) > 0:
		return fmt.Errorf("%s and %s: set only one of them", flag("cert-allowed-cn"), flag("cert-allowed-hostname"))
	case p.MaxVersion != 0 && p.MaxVersion < p.MinVersion:
		return fmt.Errorf("--tls-max-version %s is below --tls-min-version %s", versionName(p.MaxVersion), versionName(p.MinVersion))
	case len(p.CipherSuites) > 0 && p.MinVersion == tls.VersionTLS13:
		return fmt.Errorf("--cipher-suites has no effect with --tls-min-version TLS1.3, whose cipher suites are not configurable: " +
			"remove --cipher-suites")
	case f[caRole].given():
		return nil
	case p.ClientAuth && p.SelfSigned && s.port == Peers:
		return errors.New("--peer-auto-tls conflicts with --peer-client-cert-auth: a self-signed certificate cannot be verified. To " +
			"authenticate peers, replace --peer-auto-tls with --peer-cert-file, --peer-key-file and --peer-trusted-ca-file (quorumctl " +
			"cert creates them). To only encrypt, as etcd does with these flags, remove --peer-client-cert-auth")
	case p.ClientAuth && p.SelfSigned:
		return errors.New("--client-cert-auth with --auto-tls has no CA to verify clients with. To authenticate clients, add " +
			"--trusted-ca-file. To only encrypt, as etcd does with these flags, remove --client-cert-auth")
	case p.ClientAuth:
		return fmt.Errorf("%s needs %s; to accept every CA that this machine trusts, as etcd does, specify the "+
			"system's CA bundle", flag("client-cert-auth"), flag("trusted-ca-file"))
	case f[crlRole].given():
		return fmt.Errorf("%s needs %s: without a CA, the member does not request client certificates", f[crlRole], flag("trusted-ca-file"))
	case s.restricted():
		return fmt.Errorf("%s needs %s: without a CA, the member does not request client certificates",
			s.allowedFlag(), flag("trusted-ca-file"))
	}
	return nil
}

// restricted tells whether only some of the certificates that an authority signed are accepted.
func (s *Side) restricted() bool { return len(s.policy.AllowedCNs)+len(s.policy.AllowedHostnames) > 0 }

func (s *Side) allowedFlag() string {
	if len(s.policy.AllowedCNs) > 0 {
		return s.port.flag("cert-allowed-cn")
	}
	return s.port.flag("cert-allowed-hostname")
}

// Version returns the TLS version of a name that etcd knows: TLS1.2 or TLS1.3. The empty name is 0, the default.
func Version(name string) (uint16, error) {
	v, err := tlsutil.GetTLSVersion(name)
	if err != nil {
		return 0, fmt.Errorf("%q is not a supported TLS version: use TLS1.2 or TLS1.3", name)
	}
	return v, nil
}

func versionName(v uint16) string { return strings.ReplaceAll(tls.VersionName(v), " ", "") }

// CipherSuites returns the numbers of cipher suites, by the names that etcd knows.
func CipherSuites(names []string) ([]uint16, error) {
	var ids []uint16
	for _, name := range names {
		id, ok := tlsutil.GetCipherSuite(name)
		if !ok {
			return nil, unknownSuite(name)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func unknownSuite(name string) error {
	var known []string
	for _, suite := range tls.CipherSuites() {
		if suite.SupportedVersions[0] < tls.VersionTLS13 {
			known = append(known, suite.Name)
		}
	}
	if near := spelling.Nearest(name, known); near != "" {
		return fmt.Errorf("unknown cipher suite %q; did you mean %s?", name, near)
	}
	return fmt.Errorf("unknown cipher suite %q; the supported suites are %s", name, strings.Join(known, ", "))
}
