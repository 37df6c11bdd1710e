package tls

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// python puts and gets a key over HTTP, with nothing but the standard library. Its arguments are an endpoint, the authority and, if it
// has one, a certificate with its key.
const python = `
import base64, json, ssl, sys, urllib.request

security = ssl.create_default_context(cafile=sys.argv[2])
if len(sys.argv) > 3:
    security.load_cert_chain(sys.argv[3], sys.argv[4])

def call(method, **request):
    body = json.dumps({name: base64.b64encode(text.encode()).decode() for name, text in request.items()}).encode()
    return json.load(urllib.request.urlopen(sys.argv[1] + "/v3/kv/" + method, body, timeout=10, context=security))

call("put", key="greeting", value="from python")
print(base64.b64decode(call("range", key="greeting")["kvs"][0]["value"]).decode())
`

// TestPrograms lets programs of others put and get over TLS: with a certificate where members ask for one, and without where they do
// not. Where they ask, nobody gets in without.
func TestPrograms(t *testing.T) {
	a := newAuthority(t)
	h := a.client("app")
	m := a.member("n1")
	script := filepath.Join(t.TempDir(), "greet.py")
	if err := os.WriteFile(script, []byte(python), 0o600); err != nil {
		t.Fatal(err)
	}
	start := func(flags ...string) string {
		c := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t), Secure: true, TLS: h.config(), Flags: flags})
		return c.Nodes[0].ClientURL()
	}
	asking := start(m.flags()...)
	open := start("--cert-file="+m.cert(), "--key-file="+m.key(), "--peer-cert-file="+m.cert(), "--peer-key-file="+m.key())

	for _, p := range []struct {
		name    string
		path    string   // empty if it is not installed
		prepare []string // runs first
		args    []string
		cert    []string // added for a certificate
		want    string
	}{
		{"etcdctl", cluster.Etcdctl(t),
			[]string{"--endpoints=URL", "--cacert=" + h.ca(), "put", "k", "from etcdctl"},
			[]string{"--endpoints=URL", "--cacert=" + h.ca(), "get", "k"},
			[]string{"--cert=" + h.cert(), "--key=" + h.key()}, "k\nfrom etcdctl\n"},
		{"curl", installed("curl"), nil,
			[]string{"-sSf", "--cacert", h.ca(), "URL/v3/kv/put", "-d", `{"key":"aw==","value":"dg=="}`},
			[]string{"--cert", h.cert(), "--key", h.key()}, `"revision":`},
		{"curl with HTTP/1.1", installed("curl"), nil, []string{"-sSf", "--http1.1", "--cacert", h.ca(), "URL/health"},
			[]string{"--cert", h.cert(), "--key", h.key()}, `"health":"true"`},
		{"python3", installed("python3"), nil, []string{script, "URL", h.ca()}, []string{h.cert(), h.key()}, "from python\n"},
	} {
		t.Run(p.name, func(t *testing.T) {
			if p.path == "" {
				t.Skipf("%s is not installed", p.name)
			}
			run := func(url string, args ...string) cluster.Result {
				for i := range args {
					args[i] = strings.Replace(args[i], "URL", url, 1)
				}
				return cluster.Run(t, p.path, args, patience)
			}
			with := func(args, more []string) []string { return append(append([]string(nil), args...), more...) }
			for url, cert := range map[string][]string{asking: p.cert, open: nil} {
				if p.prepare != nil {
					if r := run(url, with(p.prepare, cert)...); r.Code != 0 {
						t.Errorf("exit code %d\n%s", r.Code, r.Stderr)
					}
				}
				if r := run(url, with(p.args, cert)...); r.Code != 0 || !strings.Contains(r.Stdout, p.want) {
					t.Errorf("with %q: exit code %d, %q lacks %q\n%s", cert, r.Code, r.Stdout, p.want, r.Stderr)
				}
			}
			if r := run(asking, with(p.args, nil)...); r.Code == 0 || strings.Contains(r.Stdout, p.want) {
				t.Errorf("it gets in without a certificate: %q", r.Stdout)
			}
		})
	}
}

// installed finds a program of the system.
func installed(name string) string {
	path, _ := exec.LookPath(name)
	return path
}
