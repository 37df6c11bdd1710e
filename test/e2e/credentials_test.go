package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// wiretap records what clients send to the addresses that it forwards.
type wiretap struct {
	mu   sync.Mutex
	sent bytes.Buffer
}

func (w *wiretap) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.sent.Write(p)
}

func (w *wiretap) saw(text string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return bytes.Contains(w.sent.Bytes(), []byte(text))
}

// forward returns a URL that leads to an address.
func (w *wiretap) forward(t *testing.T, address string) string {
	l := orFail(net.Listen("tcp", "127.0.0.1:0"))(t)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer client.Close()
				member, err := net.Dial("tcp", address)
				if err != nil {
					return
				}
				go func() {
					defer member.Close()
					_, _ = io.Copy(member, io.TeeReader(client, w))
				}()
				_, _ = io.Copy(client, member)
			}()
		}
	}()
	return "http://" + l.Addr().String()
}

// The members advertise only plain URLs, on a network that is tapped. The operator uses TLS, or a tunnel to one member.
func TestPasswordStaysOffAdvertisedPlainURLs(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	const password = "hunter2"
	certs, tap := issue.Folder{Dir: t.TempDir()}, new(wiretap)
	orFail(certs.Init())(t)
	cert := orFail(certs.Member("any", []string{"127.0.0.1"}))(t)
	c := cluster.New(t, cluster.Config{InMemory: true, Flags: []string{"--bcrypt-cost=4", "--cert-file=" + cert.CertFile, "--key-file=" + cert.KeyFile}})
	var secure []string
	for _, n := range c.Nodes {
		url := fmt.Sprint("https://127.0.0.1:", cluster.ReservePort(t))
		n.Set("--listen-client-urls="+n.ClientURL()+","+url, "--advertise-client-urls="+tap.forward(t, n.ClientAddr))
		secure = append(secure, url)
	}
	c.StartAll()
	c.AwaitHealthy()
	follower := c.Followers()[0]
	admin := orFail(cluster.NewClient(c.Nodes[follower].ClientAddr))(t) // bypasses the tap
	defer admin.Close()
	orFail(admin.UserAdd(t.Context(), "root", password))(t)
	orFail(admin.UserGrantRole(t.Context(), "root", "root"))(t)
	orFail(admin.AuthEnable(t.Context()))(t)
	run := func(command string, flags ...string) cluster.Result {
		return cluster.Run(t, quorumctlPath(t), slices.Concat(strings.Fields(command), flags, []string{"--user=root:" + password}), patience)
	}
	overTLS := []string{"--endpoints", secure[follower], "--cacert", certs.CAFile()}
	tunnel := []string{"--endpoints", c.Nodes[follower].ClientAddr}
	observe := "drill observe --duration 1s --report " + t.TempDir()

	var refusal string
	for _, step := range []struct {
		command string
		flags   []string
	}{
		{"endpoint status --cluster", overTLS}, {"endpoint hashkv --cluster", overTLS}, {"defrag --cluster", overTLS}, {observe, overTLS},
		{"member remove --dead", tunnel}, {observe, tunnel}, {"endpoint health --cluster", overTLS},
	} {
		r := run(step.command, step.flags...)
		if refusal = r.Stderr; r.Code == 0 || tap.saw(password) || !strings.Contains(refusal, "if you trust the network") {
			t.Fatalf("%s %v: exit code %d, password sent: %t\n%s", step.command, step.flags, r.Code, tap.saw(password), refusal)
		}
	}

	hinted := regexp.MustCompile(`network: --endpoints (\S+)`).FindStringSubmatch(refusal)[1]
	for _, flags := range [][]string{{"--endpoints", hinted, "--cacert", certs.CAFile()}, tunnel} {
		testkit.Eventually(t, "--cluster works", func() bool { return run("endpoint health --cluster", flags...).Code == 0 })
	}
	if !tap.saw(password) {
		t.Error("the tap does not see a password that is sent")
	}
}
