// Package apiserver runs a real kube-apiserver on a store that speaks etcd's API.
//
//	c := cluster.Start(t, cluster.Config{})
//	server := apiserver.Start(t, apiserver.Config{Endpoints: c.Endpoints()})
//	clients := kubernetes.NewForConfigOrDie(server.Client())
package apiserver

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// readyTimeout is for a start, which takes some ten seconds on an idle machine.
const readyTimeout = 2 * time.Minute

// Config says which store an API server uses.
type Config struct {
	Endpoints []string // client URLs of the members
	// CA, Cert and Key are files: what the API server accepts and shows where the URLs begin with https.
	CA, Cert, Key string
	Flags         []string // added to the command line
}

// Server is one process. It ends with the test.
type Server struct {
	*cluster.Command
	URL string
	// Kubeconfig is a file for kubectl.
	Kubeconfig string

	client *rest.Config
}

// Start builds kube-apiserver if that was not done yet, runs it, and waits until it is ready.
func Start(t cluster.T, cfg Config) *Server {
	t.Helper()
	program, dir, port := Program(t), t.TempDir(), cluster.ReservePort(t)
	file := func(name string) string { return filepath.Join(dir, name) }
	token := rand.Text()
	write(t, file("tokens.csv"), []byte(token+",admin,admin,system:masters\n"))
	write(t, file("accounts.key"), newKey(t))
	args := []string{
		"--etcd-servers=" + strings.Join(cfg.Endpoints, ","),
		"--bind-address=127.0.0.1",
		fmt.Sprintf("--secure-port=%d", port),
		"--cert-dir=" + dir, // it makes its own certificate there
		"--token-auth-file=" + file("tokens.csv"),
		"--authorization-mode=RBAC",
		"--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file=" + file("accounts.key"),
		"--service-account-signing-key-file=" + file("accounts.key"),
		"--service-cluster-ip-range=10.96.0.0/16",
		"--endpoint-reconciler-type=none",            // it would refuse a loopback address
		"--disable-admission-plugins=ServiceAccount", // no controller makes the accounts that pods need
	}
	if cfg.CA != "" {
		args = append(args, "--etcd-cafile="+cfg.CA, "--etcd-certfile="+cfg.Cert, "--etcd-keyfile="+cfg.Key)
	}
	s := &Server{
		Command:    cluster.Background(t, program, append(args, cfg.Flags...)),
		URL:        fmt.Sprintf("https://127.0.0.1:%d", port),
		Kubeconfig: file("kubeconfig"),
	}
	t.Cleanup(func() {
		if t.Failed() {
			lines := s.Lines()
			t.Logf("=== kube-apiserver\n%s", strings.Join(lines[max(0, len(lines)-60):], "\n"))
		}
	})
	s.client = &rest.Config{
		Host: s.URL, BearerToken: token, TLSClientConfig: rest.TLSClientConfig{CAFile: file("apiserver.crt")},
		QPS: -1, // the server's own limits count
	}
	s.awaitReady(t)

	kubeconfig := api.NewConfig()
	kubeconfig.Clusters["test"] = &api.Cluster{Server: s.URL, CertificateAuthority: s.client.CAFile}
	kubeconfig.AuthInfos["admin"] = &api.AuthInfo{Token: token}
	kubeconfig.Contexts["test"] = &api.Context{Cluster: "test", AuthInfo: "admin"}
	kubeconfig.CurrentContext = "test"
	if err := clientcmd.WriteToFile(*kubeconfig, s.Kubeconfig); err != nil {
		t.Fatalf("write %s: %v", s.Kubeconfig, err)
	}
	return s
}

// Client is the configuration of a client that may do everything. Each call returns its own.
func (s *Server) Client() *rest.Config { return rest.CopyConfig(s.client) }

// awaitReady asks until the server is ready.
func (s *Server) awaitReady(t cluster.T) {
	t.Helper()
	var last error
	for deadline := time.Now().Add(readyTimeout); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		if last = s.Ready(); last == nil {
			return
		}
	}
	t.Fatalf("kube-apiserver is not ready after %v: %v", readyTimeout, last)
}

// Ready asks /readyz, which includes the store, and returns what is wrong.
func (s *Server) Ready() error {
	transport, err := rest.TransportFor(s.client) // reads the certificate, which a server that starts may not have made yet
	if err != nil {
		return err
	}
	response, err := (&http.Client{Transport: transport, Timeout: 10 * time.Second}).Get(s.URL + "/readyz?verbose")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}

// newKey is one with which the server signs the tokens of service accounts.
func newKey(t cluster.T) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatalf("make a key: %v", err)
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatalf("make a key: %v", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})
}

func write(t cluster.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatalf("%v", err)
	}
}
