package lifecycle

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
)

// The TLS files of a machine.
const (
	caCert     = "ca.crt"
	caCRL      = "ca.crl"
	memberCert = "member.crt"
	memberKey  = "member.key"
)

// operatorName is the name in the certificate with which quorumctl connects. No user has it, so quorumctl also needs a password.
const operatorName = "operator"

// pki is what "quorumctl cert" has made.
type pki struct {
	dir string // of the current CA
	// trusted has the CAs that clients accept. Test clients keep trusting a replaced CA, so only members reject connections.
	trusted *x509.CertPool
	// issued has all client certificates of each name, the oldest first.
	issued map[string][]tls.Certificate
}

func (p *pki) file(name string) string { return filepath.Join(p.dir, name) }

func (p *pki) operatorFlags() []string {
	return []string{
		"--cacert=" + p.file(caCert), "--cert=" + p.file("client-"+operatorName+".crt"), "--key=" + p.file("client-"+operatorName+".key"),
	}
}

// config returns the settings of a client with a certificate, or without any.
func (p *pki) config(certificate ...tls.Certificate) *tls.Config {
	config := &tls.Config{RootCAs: p.trusted, NextProtos: []string{"h2"}}
	if len(certificate) > 0 {
		// Go would withhold a certificate whose CA the server does not ask for.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificate[0], nil }
	}
	return config
}

// configOf uses the newest certificate of a name.
func (p *pki) configOf(name string) *tls.Config {
	return p.config(p.issued[name][len(p.issued[name])-1])
}

// cert returns a "quorumctl cert" command for the current CA.
func (p *pki) cert(args ...string) command {
	return offline(append([]string{"cert"}, append(args, "--dir="+p.dir)...)...)
}

// newCA makes a CA and uses it from now on.
func (r *run) newCA(m mistake) {
	p := &r.pki
	if p.dir == "" {
		p.trusted, p.issued = x509.NewCertPool(), map[string][]tls.Certificate{}
	}
	p.dir = r.freshPath("tls")
	r.perform(p.cert("init"), m)
	p.trusted = p.trusted.Clone() // running clients read the old pool
	p.trusted.AppendCertsFromPEM(r.readFile(p.file(caCert)))
}

func (r *run) issueClient(name string) {
	r.succeed(r.pki.cert("client", name))
	r.pki.issued[name] = append(r.pki.issued[name], r.loadCertificate("client-"+name))
}

// issueClients gives every client of the model a certificate from the current CA.
func (r *run) issueClients() {
	for _, name := range sortedKeys(r.model.certificates) {
		r.issueClient(name)
	}
}

// moveClientsToTLS makes all clients use https:// and their newest certificates for new connections.
func (r *run) moveClientsToTLS() {
	r.operator.https = true
	r.operator.root.tls.Store(r.pki.configOf(rootUser))
	r.operator.app.tls.Store(r.pki.configOf(appUser))
}

// issueMember makes or renews the certificate of a machine.
func (r *run) issueMember(m *machine) { r.succeed(r.pki.cert("member", m.name, "127.0.0.1")) }

func (r *run) installCertificate(m *machine) {
	r.install(m, memberKey, r.pki.file(m.name+".key"))
	r.install(m, memberCert, r.pki.file(m.name+".crt"))
}

// installTLS gives a machine all the files that it needs for TLS.
func (r *run) installTLS(m *machine) {
	r.issueMember(m)
	r.installCertificate(m)
	r.install(m, caCert, r.pki.file(caCert))
	r.install(m, caCRL, r.pki.file(caCRL))
}

// install overwrites a file of a machine in place, as cp and scp do.
func (r *run) install(m *machine, name string, sources ...string) {
	var content []byte
	for _, source := range sources {
		content = append(content, r.readFile(source)...)
	}
	r.writeFile(m, name, content)
}

func (r *run) writeFile(m *machine, name string, content []byte) {
	r.operator.record("install %s on %s", name, m)
	r.must(os.WriteFile(m.file(name), content, 0o600))
}

func (r *run) readFile(path string) []byte {
	content, err := os.ReadFile(path)
	r.must(err)
	return content
}

func (r *run) loadCertificate(name string) tls.Certificate {
	certificate, err := tls.LoadX509KeyPair(r.pki.file(name+".crt"), r.pki.file(name+".key"))
	r.must(err)
	return certificate
}

// handshake connects to a port with a certificate, and returns the server's certificate. It uses TLS 1.2, in which the client learns
// during the handshake whether the server accepts it.
func (p *pki) handshake(ctx context.Context, address string, certificate tls.Certificate) (*x509.Certificate, error) {
	config := p.config(certificate)
	config.MaxVersion = tls.VersionTLS12
	conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0], nil
}
