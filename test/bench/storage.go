package main

import (
	"context"
	"fmt"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/kubeload"
)

// Names of the figures of the storage rows.
const (
	listCPU            = "server CPU per list"
	listTime           = "time per list"
	defragmentP99      = "p99 during defragmentation"
	defragmentSlowdown = "p99 during defragmentation / before"
	defragmentTime     = "defragmented after"
	fileShrink         = "file after defragmentation / before"
)

// storageRows measure single aspects of storing Kubernetes objects.
var storageRows = []row{
	{name: "put-trickle", what: "Five small puts per second", fresh: true, most: 1, flags: largeQuota, quietDisk: true,
		measure: trickleRow, lines: []line{
			lower("Bytes written per member and second", deviceWrites, inBytes, 0.4),
		}},
	{name: "list", what: "List of 20,000 pods", fresh: true, most: largeRounds, flags: largeQuota, measure: listRow, lines: []line{
		lower("Server CPU per list", listCPU, seconds, 0.6),
		lower("Time per list", listTime, seconds, 0),
	}},
	{name: "defragment", what: "Defragmentation under the load of 5,000 nodes", fresh: true, most: 1, flags: largeQuota,
		measure: guarded(func(size) time.Duration { return 0 }, defragmentRow), lines: append([]line{
			lower("p99 write latency before", idleP99, seconds, 0),
			lower("p99 write latency during defragmentation", defragmentP99, seconds, 0),
			{work: "p99 write latency relative to before", figure: defragmentSlowdown, unit: times, own: 2, small: true},
			lower("Time for all members", defragmentTime, seconds, 0),
			lower("Database size relative to before", fileShrink, times, 0),
		}, checkLines...)},
}

func explainStorage(w io.Writer, z size) {
	fmt.Fprintf(w, "The puts run for %v, and the lists for %v.\n\n", z.kubernetes.trickle, listPhase*z.duration)
}

// trickleRow writes the node leases of a cluster with 50 nodes.
func trickleRow(t *turn) sample {
	const nodes, putsPerSecond, leaseBytes = 50, 5, 485
	key, conn := keysUnder("/registry/leases/kube-node-lease/"), t.s.pool(1)[0]
	t.writeKeys(key, 0, nodes, randomValue(leaseBytes), 0)
	t.wait(t.size.settle)
	disk := t.meterDisk()
	ctx, cancel := context.WithTimeout(t.ctx, t.size.kubernetes.trickle)
	defer cancel()
	begin := time.Now()
	y := t.paced(ctx, putsPerSecond, putsPerSecond, func(ctx context.Context, _, n int) error {
		return conn.Invoke(ctx, putMethod, encode(&pb.PutRequest{Key: key(n % nodes), Value: randomValue(leaseBytes)}), done{})
	})
	elapsed := time.Since(begin)
	found := disk.perSecond(elapsed)
	puts := y.sample(t, elapsed, 0, 0)
	for _, figure := range []string{rate, mean, p50, p99, errorCount} {
		found[figure] = puts[figure]
	}
	return found
}

// listRow lists all pods of an idle cluster through a follower, again and again.
func listRow(t *turn) sample {
	pods := t.size.kubernetes.listed
	load := t.fillKubernetes(kubeload.Profile{Pods: pods, APIServers: 3})
	_, err := load.Failures()
	t.check("fill the store", err)
	addr := t.s.cluster.Nodes[t.s.cluster.Followers()[0]].ClientAddr
	// The check also warms up the member.
	wrong, err := load.CheckKeys(t.ctx, addr)
	t.check("verify the keys", err)
	t.wait(t.size.settle)
	if t.profiles != "" {
		defer t.profile(listPhase * t.size.duration).end()
	}
	begin, cpu, lists := time.Now(), t.s.cpu(), 0.0
	for ; lists == 0 || time.Since(begin) < listPhase*t.size.duration; lists++ {
		_, err := kubeload.List(t.ctx, addr, kubeload.Pod)
		t.check("list the pods", err)
	}
	return sample{listCPU: (t.s.cpu() - cpu).Seconds() / lists, listTime: time.Since(begin).Seconds() / lists, wrongKeys: float64(wrong)}
}

// defragmentRow compacts away half of a store, and then defragments one member at a time under the request rates of the profile.
func defragmentRow(t *turn) sample {
	c := t.s.cluster
	load := t.fillKubernetes(t.size.kubernetes.background(t.size.kubernetes.defragmented))
	t.compactAll(c.Revision(0))
	t.wait(t.size.settle)
	t.check("start the load", load.Start(t.ctx))
	t.wait(t.size.settle)
	t.observer.follow(load)
	calm := time.Now()
	t.wait(listPhase * t.size.duration)

	var before, after float64 // measured around each member's turn, because the load keeps adding history
	begin := time.Now()
	for i, n := range c.Nodes {
		before += t.databaseSizeOf(i)
		_, err := c.Client(i).Defragment(t.ctx, n.ClientURL())
		t.check("defragment "+n.Name, err)
		after += t.databaseSizeOf(i)
	}
	took := time.Since(begin)
	t.wait(t.size.duration/2 - took) // enough writes for a percentile
	end := time.Now()
	t.check("stop the load", load.Stop(t.ctx))

	found := sample{defragmentTime: took.Seconds(), fileShrink: after / before}
	_, found[idleP99] = writesOf(load, calm, begin, kubeload.Watched...).percentiles()
	_, found[defragmentP99] = writesOf(load, begin, end, kubeload.Watched...).percentiles()
	found[defragmentSlowdown] = found[defragmentP99] / found[idleP99]
	return t.verify(load, found)
}

// compactAll compacts to a revision, and waits until every member has removed the history.
func (t *turn) compactAll(revision int64) {
	c := t.s.cluster
	_, err := c.Client(t.s.leader()).Compact(t.ctx, revision, clientv3.WithCompactPhysical())
	t.check("compact", err)
	t.term() // every member has applied the compaction
	for _, n := range c.Nodes {
		for !t.compacted(n) {
			t.wait(monitorInterval)
			t.check("wait for the compaction of "+n.Name, t.ctx.Err())
		}
	}
}

// compacted reports whether a member has finished the only compaction that it has applied.
func (t *turn) compacted(n *cluster.Node) bool {
	metric, finished := "quorumkv_compaction_backlog_revisions", 0.0
	if t.s.name == etcd {
		metric, finished = "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count", 1
	}
	value, ok := n.Metric(metric)
	if !ok {
		t.h.Fatalf("%s of %s has no metric %s", n.Name, t.s.name, metric)
	}
	return value == finished
}
