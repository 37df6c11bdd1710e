package endurance

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// proxyURLs lead to HAProxy on app1, whose network the test shares.
var proxyURLs = []string{"https://127.0.0.1:23790", "https://127.0.0.1:23791", "https://127.0.0.1:23792"}

func memberURLs() (urls []string) {
	for _, h := range members {
		urls = append(urls, "https://"+addresses[h]+":2379")
	}
	return urls
}

// admin has the quorumctl and the certificates that the playbook has left on the workstation.
type admin struct{ program, tlsDir string }

func newAdmin(t *testing.T, s *site) admin {
	dir := s.file(workstation, "home/deployer/.quorumkv")
	programs, _ := filepath.Glob(dir + "/.programs/*/quorumctl")
	if len(programs) != 1 {
		t.Fatalf("want one quorumctl on the workstation, found %q", programs)
	}
	return admin{programs[0], dir + "/production/tls/"}
}

func (a admin) command(args ...string) []string {
	return append([]string{
		a.program, "--endpoints", strings.Join(memberURLs(), ","),
		"--cacert", a.tlsDir + "ca.crt", "--cert", a.tlsDir + "client-root.crt", "--key", a.tlsDir + "client-root.key",
	}, args...)
}

func (a admin) quorumctl(ctx context.Context, args ...string) (string, error) {
	output, err := execute(ctx, a.command(args...)...)
	if err != nil {
		err = fmt.Errorf("quorumctl %s: %w", strings.Join(args, " "), err)
	}
	return output, err
}

func (a admin) credentials(t *testing.T, user string) *tls.Config {
	certificate, err := tls.LoadX509KeyPair(a.tlsDir+"client-"+user+".crt", a.tlsDir+"client-"+user+".key")
	testkit.Must(t, err)
	ca, err := os.ReadFile(a.tlsDir + "ca.crt")
	testkit.Must(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{certificate}}
	config.RootCAs.AppendCertsFromPEM(ca)
	return config
}

// connect returns a client that uses HAProxy.
func (a admin) connect(t *testing.T, user string) *clientv3.Client {
	c, err := cluster.NewSecureClient(a.credentials(t, user), proxyURLs...)
	testkit.Must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}
