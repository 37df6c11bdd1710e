package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/deploy/kubernetes/apiserver"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// kubeadmPatience is for one call of kubeadm, on a busy machine.
const kubeadmPatience = time.Minute

// pki is the folder /etc/kubernetes/pki of each control plane, as kubeadm fills it. One authority signs for all.
type pki struct {
	t   *testing.T
	dir string
}

// newPKI makes the authority, and the certificates of the API server.
func newPKI(t *testing.T) pki {
	t.Helper()
	p := pki{t, t.TempDir()}
	p.certs("all", "first", anyAddress)
	return p
}

// anyAddress goes into certificates, which have 127.0.0.1 as well. It is for documentation: nobody connects to it.
const anyAddress = "192.0.2.1"

// certs makes certificates for one machine.
func (p pki) certs(phase, machine, address string) {
	p.t.Helper()
	initPhase(p.t, machine, address, "certificatesDir: "+filepath.Join(p.dir, machine), "certs", phase)
}

// initPhase runs a phase of kubeadm init for one machine. The settings are those of the whole cluster. They name the release, since
// kubeadm would otherwise look for the newest one on the internet.
func initPhase(t *testing.T, machine, address, settings string, phase ...string) {
	t.Helper()
	config := filepath.Join(t.TempDir(), "kubeadm.yaml")
	text := fmt.Sprintf(`apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: %s}
nodeRegistration: {name: %s, criSocket: "unix:///run/containerd/containerd.sock"}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: %s
%s
`, address, machine, apiserver.Release, settings)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	r := cluster.Run(t, apiserver.Kubeadm(t), slices.Concat([]string{"init", "phase"}, phase, []string{"--config", config}), kubeadmPatience)
	if r.Code != 0 {
		t.Fatalf("kubeadm init phase %v: exit code %d\n%s%s", phase, r.Code, r.Stdout, r.Stderr)
	}
}

func (p pki) file(machine, name string) string { return filepath.Join(p.dir, machine, name) }

// member makes the certificates of a member, signed by the first machine's authority.
func (p pki) member(machine, address string) {
	p.t.Helper()
	if err := os.MkdirAll(p.file(machine, "etcd"), 0o700); err != nil {
		p.t.Fatal(err)
	}
	for _, name := range []string{"etcd/ca.crt", "etcd/ca.key"} {
		if err := os.Link(p.file("first", name), p.file(machine, name)); err != nil {
			p.t.Fatal(err)
		}
	}
	for _, phase := range []string{"etcd-server", "etcd-peer", "etcd-healthcheck-client"} {
		p.certs(phase, machine, address)
	}
}

// flags are those of a member on this machine, as kubeadm writes them. It gets its certificates.
func (p pki) flags(machine string) []string {
	p.t.Helper()
	p.member(machine, anyAddress)
	return []string{
		"--cert-file=" + p.file(machine, "etcd/server.crt"),
		"--client-cert-auth=true",
		"--feature-gates=InitialCorruptCheck=true",
		"--key-file=" + p.file(machine, "etcd/server.key"),
		"--peer-cert-file=" + p.file(machine, "etcd/peer.crt"),
		"--peer-client-cert-auth=true",
		"--peer-key-file=" + p.file(machine, "etcd/peer.key"),
		"--peer-trusted-ca-file=" + p.file(machine, "etcd/ca.crt"),
		"--snapshot-count=10000",
		"--trusted-ca-file=" + p.file(machine, "etcd/ca.crt"),
		"--watch-progress-notify-interval=5s",
	}
}

// client is the configuration of the harness's own clients: kubeadm's for health checks.
func (p pki) client() *tls.Config {
	p.t.Helper()
	pair, err := tls.LoadX509KeyPair(p.file("first", "etcd/healthcheck-client.crt"), p.file("first", "etcd/healthcheck-client.key"))
	if err != nil {
		p.t.Fatal(err)
	}
	authority, err := os.ReadFile(p.file("first", "etcd/ca.crt"))
	if err != nil {
		p.t.Fatal(err)
	}
	c := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	c.RootCAs.AppendCertsFromPEM(authority)
	return c
}

// cluster is the configuration of three members with these certificates.
func (p pki) cluster(program cluster.Program) cluster.Config {
	return cluster.Config{Program: program, Secure: true, TLS: p.client(), NodeFlags: p.flags}
}

// apiServer starts one on the members.
func (p pki) apiServer(c *cluster.Cluster) *apiserver.Server {
	p.t.Helper()
	return apiserver.Start(p.t, p.apiServerConfig(c.Endpoints()))
}

// apiServerConfig has the certificate that kubeadm makes for the API server.
func (p pki) apiServerConfig(endpoints []string) apiserver.Config {
	return apiserver.Config{
		Endpoints: endpoints,
		CA:        p.file("first", "etcd/ca.crt"),
		Cert:      p.file("first", "apiserver-etcd-client.crt"),
		Key:       p.file("first", "apiserver-etcd-client.key"),
	}
}
