package states

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/test/e2e/haproxy"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/mtls"
)

func TestGracefulRestartsLoseNoRequest(t *testing.T) {
	requireSuite(t)
	haproxy.Require(t)
	ca := mtls.NewCA(t)
	security, flags := ca.Client("app")
	c := cluster.Start(t, cluster.Config{
		Program: cluster.QuorumKV(t), Secure: true, TLS: security, InMemory: true,
		NodeFlags: func(name string) []string {
			return append(ca.MemberFlags(name, name+".test"), haproxy.MemberFlag(t, "127.0.0.1"))
		},
	})
	proxy := haproxy.Start(t, haproxy.Serving, c.Nodes)
	args := []string{"testdata/client.py", strings.TrimPrefix(proxy.Endpoints[0], "https://127.0.0.1:")}
	python := cluster.Background(t, "/usr/bin/python3", append(args, filesOf(flags)...)) // Debian's, which finds the package python3-etcd3
	goLoad := startLoad(t, c.Client(), 0)
	awaitProgress := func() {
		goLoad.await(300)
		python.AwaitLines("progress", countLines(python, "progress")+5, testkit.Timeout)
	}

	awaitProgress()
	for i := range 50 {
		n, server := c.Nodes[i%3], fmt.Sprintf("Server quorumkv/kv%d is ", i%3+1)
		downs := countLines(proxy.Command, server+"DOWN")
		n.Stop()
		proxy.AwaitLines(server+"DOWN", downs+1, testkit.Timeout)
		n.Restart()
		proxy.AwaitLines(server+"UP", downs+1, testkit.Timeout)
		awaitProgress()
	}
	goLoad.stop()
	t.Logf("%d calls in Go, and over %d in Python", goLoad.calls.Load(), 50*countLines(python, "progress"))
	_, output := python.End(unix.SIGTERM)
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, "failed") {
			t.Errorf("Python: %s", line)
		}
	}
}

// filesOf returns the values of quorumctl's TLS flags.
func filesOf(flags []string) (files []string) {
	for _, flag := range flags {
		_, file, _ := strings.Cut(flag, "=")
		files = append(files, file)
	}
	return files
}

func countLines(c *cluster.Command, text string) int {
	return strings.Count(strings.Join(c.Lines(), "\n"), text)
}

func TestReturningMemberFailsNoCall(t *testing.T) {
	requireSuite(t)
	for name, blocked := range map[string]bool{"100 MB behind": false, "blocked peer port": true} {
		t.Run(name, func(t *testing.T) {
			c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t)})
			n, megabytes := c.Nodes[2], 100
			n.Stop()
			if blocked {
				n.Set(fmt.Sprintf("--listen-peer-urls=http://127.0.0.1:%d", cluster.ReservePort(t)))
				megabytes = 1
			}
			storeRandom(t, c.Client(0, 1), megabytes, 1<<20)
			l := startLoad(t, c.Client(), c.Revision(0))
			n.Start()
			if blocked {
				n.AwaitLogs(noQuorumLine, 2, testkit.Timeout) // this outlasts every grace period
			} else {
				t.Logf("caught up after %v", n.AwaitReady())
			}
			l.await(300)
			l.stop()
			redirects, _ := n.Metric("quorumkv_client_redirects_total")
			if t.Logf("%d calls, %.0f redirects", l.calls.Load(), redirects); redirects > 0 {
				t.Error("calls have reached the member, although a quorum served")
			}
		})
	}
}

// A member that starts alone accepts connections. They stay open when the others serve without it.
func TestMemberThatStartedAloneRedirects(t *testing.T) {
	requireSuite(t)
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), InMemory: true})
	n, client := c.Nodes[2], c.Client()
	c.StopAll()
	n.Set(fmt.Sprintf("--listen-peer-urls=http://127.0.0.1:%d", cluster.ReservePort(t)))
	n.Start()
	testkit.Must(t, succeeds(client.MemberList(t.Context(), clientv3.WithSerializable())))
	c.Nodes[0].Start()
	c.Nodes[1].Restart()
	c.Nodes[0].AwaitReady()
	l := startLoad(t, client, 0)
	n.AwaitLogs(noQuorumLine, 3, testkit.Timeout) // this outlasts every grace period
	l.await(300)
	l.stop()
	if redirects, _ := n.Metric("quorumkv_client_redirects_total"); redirects == 0 {
		t.Error("no call has reached the member")
	}
}

func median(rounds int, measure func() time.Duration) time.Duration {
	var all []time.Duration
	for range rounds {
		all = append(all, measure())
	}
	slices.Sort(all)
	return all[rounds/2]
}

func TestIdleMemberWithWatchesStopsQuickly(t *testing.T) {
	requireSuite(t)
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), InMemory: true})
	took := median(5, func() time.Duration {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		follower := c.Followers()[0]
		<-c.Client(follower).Watch(ctx, "k", clientv3.WithCreatedNotify())
		defer c.Nodes[follower].Restart()
		return c.Nodes[follower].Stop().Elapsed
	})
	t.Logf("the stop takes %v", took)
	timelimit.Check(t, "the stop", took, 300*time.Millisecond) // for which 0.3.0 waited
}

// The scenario restart-all of package availability measures the pause after SIGKILL, which depends on random election timeouts.
func TestRestartOfAllMembersPausesNoLongerThanEtcd(t *testing.T) {
	requireSuite(t)
	pauseOf := func(program cluster.Program) time.Duration {
		c := cluster.Start(t, cluster.Config{Program: program, InMemory: true})
		defer c.KillAll()
		client := c.Client()
		return median(5, func() time.Duration {
			start := time.Now()
			c.StopAll()
			for _, n := range c.Nodes {
				n.Start()
			}
			testkit.Eventually(t, "a put succeeds", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				defer cancel()
				return succeeds(client.Put(ctx, "k", "v")) == nil
			})
			defer c.AwaitHealthy()
			return time.Since(start)
		})
	}
	etcd, own := pauseOf(cluster.Etcd(t)), pauseOf(cluster.QuorumKV(t))
	t.Logf("writes pause for %v, and for %v with etcd", own, etcd)
	timelimit.Check(t, "the pause", own, etcd)
}
