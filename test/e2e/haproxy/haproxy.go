// Package haproxy runs the system's HAProxy with deploy/haproxy/haproxy.cfg. Its tests cover the setups of docs/clients.md.
package haproxy

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	// Serving is the path that the configuration checks.
	Serving = "/readyz/serving"

	configFile  = "../../../deploy/haproxy/haproxy.cfg" // from any package two levels below test
	metricsFlag = "--listen-metrics-urls="
)

// Require fails the test if HAProxy is not installed.
func Require(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("haproxy"); err != nil {
		t.Fatal(err)
	}
}

// MemberFlag returns the server flag that opens a port for the health checks.
func MemberFlag(t *testing.T, ip string) string {
	return fmt.Sprintf("%shttp://%s:%d", metricsFlag, ip, cluster.ReservePort(t))
}

// Proxy is a HAProxy process, which ends with the test.
type Proxy struct {
	*cluster.Command
	Endpoints []string
	members   []*cluster.Node
	config    string // the path of the file
}

// Start runs a proxy that checks a path on three members, which need [MemberFlag]. Its first connection goes to the first member.
func Start(t *testing.T, check string, members []*cluster.Node) *Proxy {
	t.Helper()
	return startFrom(t, configFile, check, members)
}

func startFrom(t *testing.T, configFile, check string, members []*cluster.Node) *Proxy {
	t.Helper()
	Require(t)
	text, err := os.ReadFile(configFile)
	testkit.Must(t, err)
	config := string(text)
	replace := func(from, to string) {
		if !strings.Contains(config, from) {
			t.Fatalf("%s lacks %q", configFile, from)
		}
		config = strings.ReplaceAll(config, from, to)
	}
	replace(Serving, check)
	// Changing the user needs root, and clears the signal that ends the process with the test.
	replace("user haproxy", "")
	replace("group haproxy", "")
	p := &Proxy{members: members}
	for i, m := range [3]*cluster.Node(members) {
		example := fmt.Sprintf("10.0.0.%d:2379", i+1)
		replace(example+" check port 2381", m.ClientAddr+" check port "+checkPort(t, m))
		replace(example, m.ClientAddr)
		address := fmt.Sprintf("127.0.0.1:%d", cluster.ReservePort(t))
		replace(fmt.Sprintf("bind 127.0.0.1:%d", 23790+i), "bind ipv4@"+address)
		p.Endpoints = append(p.Endpoints, strings.Replace(m.ClientURL(), m.ClientAddr, address, 1))
	}
	// This port shows that the proxy has started. A connection to the other ports would take a turn in the balancing.
	started := fmt.Sprintf("127.0.0.1:%d", cluster.ReservePort(t))
	p.config = filepath.Join(t.TempDir(), "haproxy.cfg")
	testkit.Must(t, os.WriteFile(p.config, []byte(config+"frontend started\n bind "+started+"\n"), 0o600))

	p.launch(t)
	testkit.Eventually(t, "HAProxy listens", func() bool {
		if !p.Running() {
			t.Fatal("HAProxy has exited")
		}
		conn, err := net.Dial("tcp", started)
		return err == nil && conn.Close() == nil
	})
	return p
}

func (p *Proxy) launch(t *testing.T, flags ...string) {
	process := cluster.Background(t, "haproxy", append([]string{"-db", "-dW", "-f", p.config}, flags...)) // -dW makes warnings about the file fatal
	p.Command = process
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("=== haproxy\n%s", strings.Join(process.Lines(), "\n"))
		}
	})
}

// Reload starts a new process, which tells the old one to stop gracefully, as "systemctl reload haproxy" does. The next connection goes
// to the first member.
func (p *Proxy) Reload(t *testing.T) (old *cluster.Command) {
	old = p.Command
	p.launch(t, "-sf", fmt.Sprint(old.PID()))
	old.AwaitLine("Proxy quorumkv stopped", testkit.Timeout)
	return old
}

func checkPort(t *testing.T, m *cluster.Node) string {
	for _, arg := range m.Args() {
		if strings.HasPrefix(arg, metricsFlag) {
			return arg[strings.LastIndex(arg, ":")+1:]
		}
	}
	t.Fatalf("%s lacks %s", m.Name, metricsFlag)
	return ""
}

// Evictions returns how often the proxy has marked a member as down, and so closed the connections to it.
func (p *Proxy) Evictions(m *cluster.Node) int {
	return strings.Count(strings.Join(p.Lines(), "\n"), fmt.Sprintf("Server quorumkv/kv%d is DOWN", slices.Index(p.members, m)+1))
}
