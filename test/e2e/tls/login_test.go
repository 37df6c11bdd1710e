package tls

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestCertificateLogin: the common name of a client certificate is a user only with --client-cert-auth, through gRPC and the gateway.
func TestCertificateLogin(t *testing.T) {
	for flag, login := range map[string]bool{"--client-cert-auth": true, "--client-cert-auth=false": false, "--log-level=info": false} {
		t.Run(flag, func(t *testing.T) {
			a := newAuthority(t)
			root, m, audit := a.client("root"), a.member("n1"), filepath.Join(t.TempDir(), "audit")
			c := cluster.Start(t, cluster.Config{
				Nodes: 1, Program: cluster.QuorumKV(t), Secure: true, TLS: root.config(),
				Flags: []string{
					"--cert-file=" + m.cert(), "--key-file=" + m.key(), "--trusted-ca-file=" + m.ca(), flag,
					"--peer-auto-tls", "--bcrypt-cost=4", "--audit-log=" + audit,
				},
			})
			url := c.Nodes[0].ClientURL()
			as := func(words ...string) cluster.Result {
				return ctl(t, url, append(append(root.clientFlags(), "--command-timeout=20s"), words...)...)
			}
			web := &http.Client{Transport: &http.Transport{TLSClientConfig: root.config()}, Timeout: patience}
			defer web.CloseIdleConnections()
			post := func(path, body string) (int, string) {
				resp, err := web.Post(url+path, "application/json", strings.NewReader(body))
				if err != nil {
					t.Fatal(err)
				}
				defer resp.Body.Close()
				text, _ := io.ReadAll(resp.Body)
				return resp.StatusCode, string(text)
			}
			post("/v3/kv/put", `{"key":"aw=="}`)
			for _, words := range [][]string{{"user", "add", "root:pw"}, {"auth", "enable"}} {
				if r := as(words...); r.Code != 0 {
					t.Fatalf("%q: %s", words, r.Stderr)
				}
			}

			const anonymous = "user name is empty"
			for _, words := range [][]string{{"user", "list"}, {"member", "list"}, {"lease", "grant", "10"}} {
				if r := as(words...); login != (r.Code == 0) || !login && !strings.Contains(r.Stderr, anonymous) {
					t.Errorf("%q: exit code %d\n%s%s", words, r.Code, r.Stdout, r.Stderr)
				}
			}
			if status, body := post("/v3/auth/user/list", "{}"); login != (status == http.StatusOK) || !login && !strings.Contains(body, anonymous) {
				t.Errorf("gateway: %d %s", status, body)
			}
			if r := as("--user=root:pw", "user", "list"); r.Code != 0 {
				t.Errorf("with a password: %s", r.Stderr)
			}
			c.StopAll()
			text, _ := os.ReadFile(audit)
			if put, _, _ := strings.Cut(string(text), "\n"); !strings.Contains(put, "Put") || !strings.Contains(put, `"root"`) {
				t.Errorf("while authentication was off, the audit log should name the certificate: %s", put)
			}
		})
	}
}
