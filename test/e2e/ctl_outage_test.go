package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// outageLimit allows for the backoff of a client's reconnections.
const outageLimit = 2 * time.Minute

// outageCluster is a cluster that fails under a long-running command.
type outageCluster struct {
	*cluster.Cluster
	t *testing.T
}

func startOutageCluster(t *testing.T, nodes int, flags ...string) outageCluster {
	return outageCluster{cluster.Start(t, cluster.Config{Nodes: nodes, InMemory: true, Flags: flags}), t}
}

func (c outageCluster) start(args ...string) *cluster.Command {
	return cluster.Background(c.t, cluster.Quorumctl(c.t), append([]string{"--endpoints", c.Nodes[0].ClientURL()}, args...))
}

func (c outageCluster) do(op clientv3.Op) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), outageLimit)
	defer cancel()
	_, err := c.Client(0).Do(ctx, op)
	testkit.Must(c.t, err)
}

func (c outageCluster) awaitWatcher() {
	c.Nodes[0].AwaitMetric("etcd_debugging_mvcc_watcher_total", func(watchers float64) bool { return watchers == 1 })
}

func (c outageCluster) awaitKey(key string) {
	c.t.Helper()
	c.start("watch", key, "--rev", "1").AwaitLine("PUT", outageLimit)
}

// compact removes the revision at which an idle watch would resume.
func (c outageCluster) compact() {
	c.do(clientv3.OpPut("unrelated", "1"))
	c.do(clientv3.OpPut("unrelated", "2"))
	_, err := c.Client(0).Compact(c.t.Context(), c.Revision(0))
	testkit.Must(c.t, err)
}

// stopUntil stops a member until a command has printed a warning.
func (c outageCluster) stopUntil(node int, command *cluster.Command, warning string) {
	c.t.Helper()
	c.Nodes[node].Kill()
	command.AwaitLine(warning, outageLimit)
	c.Nodes[node].Restart()
	c.AwaitHealthy()
}

func TestOutageOfAMirrorsDestination(t *testing.T) {
	t.Parallel()
	source, destination := startOutageCluster(t, 1), startOutageCluster(t, 2)
	mirror := source.start("make-mirror", destination.Nodes[0].ClientURL())
	source.awaitWatcher()
	for node, warning := range []string{"makes no progress", "is retried: etcdserver:"} { // no connection, and no quorum
		destination.Nodes[node].Kill()
		if node == 1 { // an earlier write would time out, and end the mirror
			destination.AwaitNoLeader(0)
		}
		source.do(clientv3.OpPut(fmt.Sprint(node), "v"))
		mirror.AwaitLine(warning, outageLimit)
		destination.Nodes[node].Restart()
		destination.awaitKey(fmt.Sprint(node))
	}
	mirror.AwaitLine("no connection to the destination", outageLimit)
}

func TestOutageOfAMirrorsSource(t *testing.T) {
	t.Parallel()
	source, destination := startOutageCluster(t, 2, "--watch-progress-notify-interval=100ms"), startOutageCluster(t, 1)
	mirror := source.start("make-mirror", destination.Nodes[0].ClientURL(), "--prefix", "idle/")
	source.awaitWatcher()
	source.compact()
	source.start("watch", "idle/", "--progress-notify").AwaitLines("progress notify", 10, outageLimit)
	source.stopUntil(1, mirror, "reading the source failed and is retried")
	source.stopUntil(0, mirror, "no connection to the source")
	source.do(clientv3.OpPut("idle/a", "v"))
	destination.awaitKey("idle/a")
}

func TestOutageLetsASignalEndAMirror(t *testing.T) {
	t.Parallel()
	source, destination := startOutageCluster(t, 1), startOutageCluster(t, 1)
	source.do(clientv3.OpPut("copied", "v"))
	mirror := source.start("make-mirror", destination.Nodes[0].ClientURL())
	source.awaitWatcher()
	destination.Nodes[0].Kill()
	mirror.AwaitLine("no connection to the destination", outageLimit)
	source.do(clientv3.OpDelete("copied"))
	source.Nodes[0].AwaitMetric("etcd_debugging_mvcc_events_total", func(sent float64) bool { return sent > 0 })
	mirror.Signal(unix.SIGTERM)
	if _, output := mirror.AwaitExit(outageLimit); !strings.Contains(output, "to resume: --rev 3") {
		t.Error(output)
	}
}

func TestOutageOfAnElectionsObserver(t *testing.T) {
	t.Parallel()
	c := startOutageCluster(t, 2)
	c.do(clientv3.OpPut("chair/1", "alice"))
	observer := c.start("elect", "-l", "chair")
	c.awaitWatcher()
	c.compact()
	c.stopUntil(0, observer, "no connection to the cluster")
	observer.AwaitLine("restarts at the current leader", outageLimit)
	c.awaitWatcher()
	c.stopUntil(1, observer, "reading the election failed and is retried")
	c.do(clientv3.OpPut("chair/2", "bob"))
	c.do(clientv3.OpDelete("chair/1"))
	observer.AwaitLine("bob", outageLimit)
	if code, output := observer.End(unix.SIGTERM); code != 0 || strings.Count(output, "alice") != 1 {
		t.Errorf("exit code %d\n%s", code, output)
	}
}

func TestOutageCostsAWaiterOnlyItsPlace(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"lock", "queue"}, {"elect", "queue", "me"}} {
		t.Run(args[0], func(t *testing.T) {
			t.Parallel()
			c := startOutageCluster(t, 1)
			c.do(clientv3.OpPut("queue/holder", ""))
			waiter := c.start(args...)
			c.awaitWatcher()
			c.stopUntil(0, waiter, "no connection to the cluster")
			all, err := c.Client(0).Leases(t.Context())
			testkit.Must(t, err)
			for _, lease := range all.Leases {
				_, _ = c.Client(0).Revoke(t.Context(), lease.ID) // it may have expired already
			}
			waiter.AwaitLine("queues again", outageLimit)
			c.awaitWatcher()
			c.do(clientv3.OpDelete("queue/holder"))
			waiter.AwaitLine("queue/", outageLimit)
		})
	}
}

func TestOutageKeepsTheExitCodeOfALockedJob(t *testing.T) {
	t.Parallel()
	c := startOutageCluster(t, 1)
	job := c.start("lock", "nightly", "--", "sh", "-c", `echo working; exec tail -f --pid="$0" /dev/null`, fmt.Sprint(c.Nodes[0].PID()))
	job.AwaitLine("working", outageLimit)
	c.Nodes[0].Kill()
	if code, output := job.AwaitExit(outageLimit); code != 0 || !strings.Contains(output, "could not be released") {
		t.Errorf("exit code %d\n%s", code, output)
	}
}
