package local_test

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/local"
)

// What is damaged names the file and the way out.
func TestTLSDamaged(t *testing.T) {
	nodes, err := local.FreeNodes(3, nil)
	if err != nil {
		t.Fatal(err)
	}
	c, err := local.New(local.Config{Writer: "a test", Nodes: nodes, TLS: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	folder := filepath.Join(c.Dir(), "tls")
	damaged := filepath.Join(folder, "n2.crt")
	if err := os.WriteFile(damaged, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := c.WriteFiles(); err == nil || !strings.Contains(err.Error(), damaged) ||
		!strings.Contains(err.Error(), "remove the directory "+folder) {
		t.Error(err)
	}
	if err := errors.Join(os.RemoveAll(folder), c.WriteFiles()); err != nil {
		t.Error(err)
	}
}

// A cluster with TLS becomes healthy, tells its leader, and has no place for clients without a certificate.
func TestTLS(t *testing.T) {
	t.Setenv(asProcess, "node")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	nodes, err := local.FreeNodes(3, nil)
	if err != nil {
		t.Fatal(err)
	}
	c, err := local.New(local.Config{Server: self, Writer: "a test", Nodes: nodes, TLS: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	awaitHealthy(t, c)
	if leader := c.Leader(t.Context()); leader != c.Nodes()[1] {
		t.Errorf("%v leads", leader)
	}
	for named, certificates := range map[string][]tls.Certificate{"with": c.ClientTLS().Certificates, "without": nil} {
		config := c.ClientTLS()
		config.Certificates = certificates
		conn, err := tls.Dial("tcp", c.Nodes()[0].ClientAddress(), config)
		if err == nil {
			// Over TLS 1.3 the client learns with the first answer that it is refused.
			if _, err = conn.Write([]byte("GET /health HTTP/1.0\r\n\r\n")); err == nil {
				_, err = conn.Read(make([]byte, 1))
			}
			conn.Close()
		}
		if (err == nil) != (certificates != nil) {
			t.Errorf("%s a certificate: %v", named, err)
		}
	}
}
