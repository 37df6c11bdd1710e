package e2e

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

func TestFailedProxyIsNamed(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	// Go bypasses a proxy for 127.0.0.1, but not for this address of the same listener.
	endpoint := strings.Replace(c.Nodes[0].ClientURL(), "127.0.0.1", "0.0.0.0", 1)
	proxy := fakeserver.DeadAddress(t)
	for _, command := range [][]string{{"status"}, {"endpoint", "health"}, {"snapshot", "save", t.TempDir() + "/db"}} {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
		cmd := exec.CommandContext(ctx, quorumctlPath(t), append(command, "--endpoints", endpoint, "--command-timeout=1s")...)
		cmd.Env = append(os.Environ(), "HTTPS_PROXY="+proxy, "NO_PROXY=", "no_proxy=")
		out, err := cmd.CombinedOutput()
		cancel()
		if text := string(out); err == nil || !strings.Contains(text, proxy) || !strings.Contains(text, "NO_PROXY") {
			t.Errorf("%s does not name the proxy %s: %v\n%s", command, proxy, err, out)
		}
	}
}
