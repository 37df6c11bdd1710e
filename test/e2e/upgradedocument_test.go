package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/cluster"
)

// TestUpgradeDocument types the commands of docs/upgrades.md, "Rolling upgrade", on a cluster under load.
func TestUpgradeDocument(t *testing.T) {
	t.Parallel()
	blocks := testkit.ShellBlocks(t, "../../docs/upgrades.md", "Rolling upgrade")
	prepare, upgradeMember := blocks[0], strings.Join(blocks[1:], "")
	for _, commit := range []string{release010, latestRelease} {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			old := releasedAt(t, commit)
			c := cluster.New(t, cluster.Config{Program: old.Server})
			download := linkPrograms(t, cluster.Release{Server: cluster.QuorumKV(t), Quorumctl: cluster.Quorumctl(t)})
			var hosts []memberHost
			for _, n := range c.Nodes {
				h := memberHost{Node: n, bin: linkPrograms(t, old), download: download}
				n.Use(cluster.Program{Name: "quorumkv", Path: filepath.Join(h.bin, "quorumkv")})
				hosts = append(hosts, h)
			}
			c.StartAll()
			_, seed := newRand(t)
			load := startLoad(t, c, 1, 1, seed)
			awaitAcks(t, load, 20)

			var status string
			for _, h := range hosts {
				status = h.typeCommands(t, prepare)
			}
			leader := slices.IndexFunc(hosts, func(h memberHost) bool {
				return regexp.MustCompile(`(?m)^` + h.Name + ` +leader `).MatchString(status)
			})
			if leader < 0 {
				t.Fatalf("the status names no leader:\n%s", status)
			}
			for _, h := range slices.Concat(hosts[leader+1:], hosts[:leader+1]) {
				h.typeCommands(t, upgradeMember)
				awaitAcks(t, load, 20)
				if h.Generation() != 3 {
					t.Errorf("%s was not restarted exactly once", h.Name)
				}
			}
			settle(t, c, load)
			hosts[0].typeCommands(t, "until quorumctl status | grep 'The cluster is healthy'; do sleep 1; done")
		})
	}
}

// linkPrograms returns a new directory with links to both programs. install replaces a link, and not its target.
func linkPrograms(t *testing.T, r cluster.Release) string {
	dir := t.TempDir()
	testkit.Must(t, os.Symlink(r.Server.Path, filepath.Join(dir, "quorumkv")))
	testkit.Must(t, os.Symlink(r.Quorumctl, filepath.Join(dir, "quorumctl")))
	return dir
}

// memberHost stands for a member's machine. The test takes the place of systemd, and bin the place of /usr/local/bin.
type memberHost struct {
	*cluster.Node
	bin, download string
}

// typeCommands runs each line in the directory of the new programs, and returns the output of the last one.
func (h memberHost) typeCommands(t *testing.T, commands string) (output string) {
	t.Helper()
	commands = strings.NewReplacer("/usr/local/bin", h.bin, "NAME", h.Name).Replace(strings.TrimSpace(commands))
	for line := range strings.Lines(commands) {
		switch line = strings.TrimSpace(line); {
		case line == "systemctl stop quorumkv":
			h.Stop()
		case line == "systemctl start quorumkv":
			h.typeCommands(t, "cmp quorumkv /usr/local/bin/quorumkv")
			h.Start()
		case strings.Contains(line, "systemctl"):
			t.Fatalf("the test cannot stand in for %q", line)
		default:
			r := cluster.Run(t, "env", []string{
				"-C", h.download, "PATH=" + h.bin + ":/usr/bin:/bin", "QUORUMCTL_ENDPOINTS=" + h.ClientURL(), "sh", "-c", line,
			}, time.Minute)
			if output = r.Stdout; r.Code != 0 {
				t.Fatalf("%s: %s: %+v", h.Name, line, r)
			}
		}
	}
	return output
}
