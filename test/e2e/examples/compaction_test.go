package examples

import (
	"context"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// Go's concurrency package waits with a watch, which cannot resume after a reconnection once its start revision has been compacted.
func TestWaitsOutlastCompactionAndRestart(t *testing.T) {
	golang, quorumctl := languages[0], cluster.Quorumctl(t)
	out := golang.build(t)
	for name, tc := range map[string]struct {
		command         []string
		queue, acquired string
	}{
		"lock example":    {golang.run(out, "lock"), "locks/report", "locked"},
		"leader example":  {golang.run(out, "leader"), "scheduler", "this process leads"},
		"quorumctl lock":  {[]string{quorumctl, "lock", "--ttl=60", "nightly"}, "nightly", "nightly/"},
		"quorumctl elect": {[]string{quorumctl, "elect", "chair", "host-17"}, "chair", "host-17"},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			c := cluster.Start(t, cluster.Config{Nodes: 1, InMemory: true})
			member, client, holder := c.Nodes[0], c.Client(0), tc.queue+"/holder"
			_, err := client.Put(ctx, holder, "")
			testkit.Must(t, err)
			waiter := cluster.Background(t, "env", append([]string{"ETCDCTL_ENDPOINTS=" + member.ClientURL()}, tc.command...))
			member.AwaitMetric("etcd_debugging_mvcc_watcher_total", func(watchers float64) bool { return watchers == 1 })

			later, err := client.Put(ctx, "unrelated", "")
			testkit.Must(t, err)
			_, err = client.Compact(ctx, later.Header.Revision)
			testkit.Must(t, err)
			member.Kill()
			member.Restart()

			_, err = client.Delete(ctx, holder)
			testkit.Must(t, err)
			waiter.AwaitLine(tc.acquired, patience)
		})
	}
}
