package tls

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// kubeadmPKI is the folder that kubeadm calls /etc/kubernetes/pki. One authority signs members and clients.
type kubeadmPKI struct {
	t   *testing.T
	dir string
	ca  *x509.Certificate
	key crypto.Signer
}

func newKubeadmPKI(t *testing.T) *kubeadmPKI {
	t.Helper()
	p := &kubeadmPKI{t: t, dir: t.TempDir()}
	if err := os.Mkdir(filepath.Join(p.dir, "etcd"), 0o700); err != nil {
		t.Fatal(err)
	}
	p.ca, p.key = p.make("etcd/ca", &x509.Certificate{
		Subject: pkix.Name{CommonName: "etcd-ca"}, DNSNames: []string{"etcd-ca"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageKeyEncipherment | x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	})
	both := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	for _, name := range []string{"etcd/server", "etcd/peer"} {
		p.make(name, &x509.Certificate{
			Subject: pkix.Name{CommonName: "node-1"}, ExtKeyUsage: both, DNSNames: []string{"localhost", "node-1"},
			IPAddresses: []net.IP{net.IPv4(127, 0, 0, 2), net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		})
	}
	for name, user := range map[string]string{
		"etcd/healthcheck-client": "kube-etcd-healthcheck-client", "apiserver-etcd-client": "kube-apiserver-etcd-client",
	} {
		p.make(name, &x509.Certificate{Subject: pkix.Name{CommonName: user}, ExtKeyUsage: both[1:]})
	}
	return p
}

// make signs a certificate with the authority, or with its own key if there is none yet.
func (p *kubeadmPKI) make(name string, c *x509.Certificate) (*x509.Certificate, crypto.Signer) {
	p.t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		p.t.Fatal(err)
	}
	c.SerialNumber, c.NotBefore, c.NotAfter = big.NewInt(time.Now().UnixNano()), time.Now().Add(-time.Minute), time.Now().AddDate(1, 0, 0)
	if c.KeyUsage == 0 {
		c.KeyUsage = x509.KeyUsageKeyEncipherment | x509.KeyUsageDigitalSignature
	}
	by, with := p.ca, p.key
	if by == nil {
		by, with = c, key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, by, key.Public(), with)
	if err != nil {
		p.t.Fatal(err)
	}
	for file, block := range map[string]*pem.Block{
		p.file(name + ".crt"): {Type: "CERTIFICATE", Bytes: der},
		p.file(name + ".key"): {Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)},
	} {
		if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
			p.t.Fatal(err)
		}
	}
	signed, err := x509.ParseCertificate(der)
	if err != nil {
		p.t.Fatal(err)
	}
	return signed, key
}

func (p *kubeadmPKI) file(name string) string { return filepath.Join(p.dir, name) }

// config is that of a client with one of the certificates.
func (p *kubeadmPKI) config(name string) *tls.Config {
	p.t.Helper()
	pair, err := tls.LoadX509KeyPair(p.file(name+".crt"), p.file(name+".key"))
	if err != nil {
		p.t.Fatal(err)
	}
	c := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool(), NextProtos: []string{"h2"}}
	c.RootCAs.AddCert(p.ca)
	return c
}

// TestKubeadm runs the command line that kubeadm writes into the manifest of etcd, with certificates like kubeadm's.
func TestKubeadm(t *testing.T) {
	p := newKubeadmPKI(t)
	address := func(host string, port int) string { return fmt.Sprintf("%s:%d", host, port) }
	clients, peers, metrics := cluster.ReservePort(t), cluster.ReservePort(t), cluster.ReservePort(t)
	const node = "127.0.0.2" // another address than the local one, as a machine has
	member := cluster.Background(t, cluster.QuorumKV(t).Path, []string{
		"--advertise-client-urls=https://" + address(node, clients),
		"--cert-file=" + p.file("etcd/server.crt"),
		"--client-cert-auth=true",
		"--data-dir=" + filepath.Join(t.TempDir(), "etcd"),
		"--feature-gates=InitialCorruptCheck=true",
		"--initial-advertise-peer-urls=https://" + address(node, peers),
		"--initial-cluster=node-1=https://" + address(node, peers),
		"--key-file=" + p.file("etcd/server.key"),
		"--listen-client-urls=https://" + address("127.0.0.1", clients) + ",https://" + address(node, clients),
		"--listen-metrics-urls=http://" + address("127.0.0.1", metrics),
		"--listen-peer-urls=https://" + address(node, peers),
		"--name=node-1",
		"--peer-cert-file=" + p.file("etcd/peer.crt"),
		"--peer-client-cert-auth=true",
		"--peer-key-file=" + p.file("etcd/peer.key"),
		"--peer-trusted-ca-file=" + p.file("etcd/ca.crt"),
		"--snapshot-count=10000",
		"--trusted-ca-file=" + p.file("etcd/ca.crt"),
		"--watch-progress-notify-interval=5s",
	})
	member.AwaitLine("ready to serve client requests", patience)

	for _, probe := range []string{"/readyz", "/livez", "/health?serializable=true"} {
		resp, err := http.Get("http://" + address("127.0.0.1", metrics) + probe)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Errorf("probe %s: %s %s", probe, resp.Status, body)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for host, name := range map[string]string{"127.0.0.1": "apiserver-etcd-client", node: "etcd/healthcheck-client"} {
		client, err := cluster.NewSecureClient(p.config(name), "https://"+address(host, clients))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		if _, err := client.Put(ctx, "/registry/health", name); err != nil {
			t.Errorf("%s at %s: %v", name, host, err)
		}
	}
	for name, opens := range map[string]bool{"etcd/peer": true, "apiserver-etcd-client": false, "etcd/healthcheck-client": false} {
		if err := greet(address(node, peers), p.config(name)); (err == nil) != opens {
			t.Errorf("%s at the port for members: %v", name, err)
		}
	}
	member.AwaitLine("is not valid for use by servers", patience) // the log says why
}

// greet begins HTTP/2 and reads the first byte of the answer: with TLS 1.3 a client hears only then that it was refused.
func greet(address string, c *tls.Config) error {
	conn, err := tls.Dial("tcp", address, c)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.Copy(conn, strings.NewReader(http2.ClientPreface)); err != nil {
		return err
	}
	if err := http2.NewFramer(conn, nil).WriteSettings(); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}
