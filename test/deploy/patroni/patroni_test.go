package patroni

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const config = `
scope: test
name: %[1]s
restapi: {listen: "%[2]s", connect_address: "%[2]s"}
etcd3: {hosts: "%[3]s"}
watchdog: {mode: "off"}
bootstrap:
  dcs: {loop_wait: 2}
  initdb: [no-sync]
  pg_hba: ["host replication all 127.0.0.1/32 trust", "host all all 127.0.0.1/32 trust"]
postgresql:
  listen: "%[4]s"
  connect_address: "%[4]s"
  data_dir: %[5]s/data
  pgpass: %[5]s/pgpass
  bin_dir: %[6]s
  parameters: {unix_socket_directories: %[5]s}
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: unused}}
`

// Patroni logs one of these lines in each round of its loop on a primary.
const (
	keepsLock = "the leader with the lock"
	demotes   = "emot" // "demoting", "Demoting" and "demoted"
)

// node is one Patroni process with its PostgreSQL server.
type node struct {
	*cluster.Command
	api string
}

func startNode(t *testing.T, name string, c *cluster.Cluster) *node {
	programs, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(programs) == 0 {
		t.Fatal("PostgreSQL is not installed")
	}
	dir, err := os.MkdirTemp("", "patroni") // the user postgres cannot enter t.TempDir
	testkit.Must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	var members []string
	for _, m := range c.Nodes {
		members = append(members, m.ClientAddr)
	}
	address := func() string { return fmt.Sprintf("127.0.0.1:%d", cluster.ReservePort(t)) }
	n, file := &node{api: address()}, filepath.Join(dir, "patroni.yml")
	testkit.Must(t, os.WriteFile(file, fmt.Appendf(nil, config, name, n.api, strings.Join(members, ","), address(), dir, programs[0]), 0o600))
	testkit.Must(t, exec.Command("chown", "-R", "postgres:", dir).Run())

	n.Command = cluster.Background(t, "setpriv", []string{
		"--reuid=postgres", "--regid=postgres", "--init-groups", "--pdeathsig=TERM", "--reset-env", "env", "--chdir=" + dir, "patroni", file,
	})
	t.Cleanup(func() {
		if _, output := n.End(unix.SIGTERM); t.Failed() { // this also stops PostgreSQL
			t.Logf("=== Patroni %s\n%s", name, output)
		}
	})
	return n
}

// server identifies a run of PostgreSQL in one role.
type server struct {
	Started  string `json:"postmaster_start_time"`
	Timeline int    `json:"timeline"`
}

// await waits until the node has a role, which is "primary" or "replica".
func (n *node) await(t *testing.T, role string) (s server) {
	t.Helper()
	client := http.Client{Timeout: 5 * time.Second}
	testkit.Eventually(t, "Patroni is a "+role, func() bool {
		r, err := client.Get("http://" + n.api + "/" + role)
		if err != nil {
			return false
		}
		defer r.Body.Close()
		return r.StatusCode == http.StatusOK && json.NewDecoder(r.Body).Decode(&s) == nil
	})
	return s
}

func (n *node) count(text string) int { return strings.Count(strings.Join(n.Lines(), "\n"), text) }

func switchOver(t *testing.T, from *node) {
	testkit.Eventually(t, "Patroni accepts a switchover", func() bool {
		r, err := http.Post("http://"+from.api+"/switchover", "application/json", strings.NewReader(`{"leader":"first","candidate":"second"}`))
		return err == nil && r.Body.Close() == nil && r.StatusCode == http.StatusOK
	})
}

// A member misses a switchover, and returns with its peer port blocked. The other members then restart in turn, which makes Patroni
// try the remaining endpoints in a random order.
func TestPrimarySurvivesMemberWithOldData(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	const wantedTries, maxRestarts = 3, 40
	c := cluster.Start(t, cluster.Config{})
	first := startNode(t, "first", c)
	first.await(t, "primary")
	second := startNode(t, "second", c)
	second.await(t, "replica")

	c.AwaitHealthy()
	c.Revision(2)
	stale := c.Nodes[2]
	stale.Stop()
	switchOver(t, first)
	first.await(t, "replica")
	before, demotions := second.await(t, "primary"), second.count(demotes)
	stale.Set(fmt.Sprintf("--listen-peer-urls=http://127.0.0.1:%d", cluster.ReservePort(t)))
	stale.Start()
	testkit.Eventually(t, "the member is alive", func() bool {
		_, err := stale.Get("/livez")
		return err == nil
	})

	tries, restarts := 0, 0
	for ; tries < wantedTries; restarts++ {
		if restarts == maxRestarts {
			t.Fatalf("in %d restarts, the primary tried the blocked member only %d times", restarts, tries)
		}
		mentions := second.count(stale.ClientAddr)
		c.Nodes[restarts%2].Stop()
		c.Nodes[restarts%2].Restart()
		rounds := second.count(keepsLock)
		testkit.Eventually(t, "the primary has run its loop three times", func() bool {
			return second.count(keepsLock) >= rounds+3 || second.count(demotes) > demotions
		})
		if second.count(demotes) > demotions {
			t.Fatalf("restart %d: Patroni has stopped the healthy primary", restarts+1)
		}
		if second.count(stale.ClientAddr) > mentions {
			tries++
		}
	}
	if after := second.await(t, "primary"); after != before {
		t.Errorf("the primary was %+v, and is %+v", before, after)
	}
	if promoted := slices.ContainsFunc(first.Lines(), func(line string) bool { return strings.Contains(line, "promoted self") }); promoted {
		t.Error("the replica has promoted itself")
	}
	t.Logf("the primary tried the blocked member in %d of %d restarts", tries, restarts)
}
