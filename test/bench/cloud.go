package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

// The cloud rows measure small writes beside heavy work, on aged files and on volumes with limits.

// The volumes besides cloudDisk.
var (
	smallDisk  = cluster.DiskLimits{IOPS: 500, BytesPerSecond: 100e6}
	narrowDisk = cluster.DiskLimits{IOPS: 3000, BytesPerSecond: 20e6}
)

const (
	cloudSync      = 2 * time.Millisecond
	cloudRoundTrip = time.Millisecond
	cloudPuts      = 100 // small puts per second
	bulkWriters    = 16
	bulkPhase      = 3 // in units of size.duration
)

var (
	maintenanceLines = []line{
		lower("Slowest put", longestWrite, seconds, 1), lower("Duration", heavyTime, seconds, 1), never("Elections", elections),
	}
	bulkLines      = []line{lower("p99 of small puts", p99, seconds, 0.5), faster(0, 0), never("Elections", elections)}
	cloudLoadLines = append([]line{
		lower("Median write latency", p50, seconds, 0.6), lower("p99 write latency", p99, seconds, 0.7),
		lower("Write operations per member and second", writeOperations, plain, 1), never("Elections", elections),
	}, checkLines...)
)

var cloudRows = []row{
	inCloud(cloudDisk, row{name: "cloud-compact", what: "Sparse compaction", measure: sparseCompactionRow, lines: maintenanceLines}),
	inCloud(smallDisk, row{name: "cloud-compact-500", what: "Sparse compaction", measure: sparseCompactionRow, lines: maintenanceLines}),
	inCloud(smallDisk, row{name: "cloud-defragment", what: "Defragmentation", measure: agedDefragmentRow, lines: maintenanceLines}),
	inCloud(narrowDisk, row{name: "cloud-bulk", what: "Bulk writes of 500 KB", measure: bulkRow(1, 500_000), lines: bulkLines}),
	inCloud(cloudDisk, row{name: "cloud-k8s", what: "1,000 nodes", measure: profileRow(variant{divisor: 5}), lines: cloudLoadLines}),
	inCloud(smallDisk, row{name: "cloud-k8s-500", what: "200 nodes", measure: profileRow(variant{divisor: 25}), lines: cloudLoadLines}),
	{name: "sparse-compact", what: "Sparse compaction, local disk", fresh: true, most: largeRounds,
		measure: sparseCompactionRow, lines: maintenanceLines},
	{name: "bulk", what: "Bulk writes of 128 puts, local disk", fresh: true, most: largeRounds, measure: bulkRow(128, 256), lines: bulkLines},
}

// inCloud gives a row a volume, and the latencies of a cloud.
func inCloud(disk cluster.DiskLimits, r row) row {
	r.what += fmt.Sprintf(", %d IOPS and %d MB/s", disk.IOPS, disk.BytesPerSecond/1e6)
	r.disk, r.syncDelay, r.distance = disk, cloudSync, cloudRoundTrip/2
	r.fresh, r.most, r.flags = true, largeRounds, largeQuota
	return r
}

func explainCloud(w io.Writer, z size) {
	fmt.Fprintf(w, "Rows with disk limits add %v to each sync and %v to each round trip between members. The Kubernetes load runs for %v.\n\n",
		cloudSync, cloudRoundTrip, z.kubernetes.duration)
	fmt.Fprintf(w, "In the details, the slowest put is %q and the duration is %q. Errors are requests that were rejected or timed out. "+
		"These rows have no echo server to compare with.\n\n", longestWrite, heavyTime)
}

// slowSyncs returns a command that runs a member with delayed syncs.
func slowSyncs(h *host, delay time.Duration) []string {
	var wrapper hosts.Host
	wrapper.IP = rand.Text() // only names a socket
	hosts.DelaySyncs(h, &wrapper).Set(delay)
	return wrapper.Enter
}

// age fills the store, and scatters its rows and its free pages: it overwrites a random tenth of the keys three times, with compactions in
// between. The last overwritten rows are left to compact.
func (t *turn) age() {
	key, keys := keysUnder("aged/"), 6*t.size.keys
	t.writeKeys(key, 0, keys, t.s.value, 0)
	for round := range uint64(3) {
		if round > 0 {
			t.compactPhysically()
		}
		order := mathrand.New(mathrand.NewPCG(round, 0)).Perm(keys)
		t.writeKeys(func(i int) []byte { return key(order[i]) }, 0, keys/10, t.s.value, 0)
	}
	t.wait(t.size.settle)
}

func (t *turn) compactPhysically() {
	c, leader := t.s.cluster, t.s.leader()
	_, err := c.Client(leader).Compact(t.ctx, c.Revision(leader), clientv3.WithCompactPhysical())
	t.check("compact", err)
}

// putsBeside applies the row's disk limits, and measures small puts through all members while heavy work runs, and a little longer.
func (t *turn) putsBeside(heavy func()) sample {
	t.meterDisk()
	term, conns := t.term(), t.s.conns[len(t.s.conns)-len(t.s.cluster.Nodes):] // heavy clients use the first connections
	ctx, stop := context.WithCancel(t.ctx)
	defer stop()
	var puts *tally
	var load sync.WaitGroup
	load.Go(func() {
		puts = t.paced(ctx, cloudPuts, 5*cloudPuts, func(ctx context.Context, _, n int) error {
			return conns[n%len(conns)].Invoke(ctx, putMethod, encode(&pb.PutRequest{Key: smallKey(n), Value: t.s.value}), done{})
		})
	})
	t.wait(t.size.settle / 2)
	begin := time.Now()
	heavy()
	found := sample{heavyTime: time.Since(begin).Seconds()}
	t.wait(t.size.settle / 2)
	stop()
	load.Wait()
	found[p50], found[p99] = puts.percentiles()
	if puts.errors > 0 {
		puts.latencies = append(puts.latencies, requestTimeout)
	}
	found[longestWrite], found[errorCount] = slices.Max(puts.latencies).Seconds(), float64(puts.errors)
	found[elections] = float64(t.term() - term)
	return found
}

func sparseCompactionRow(t *turn) sample {
	t.age()
	return t.putsBeside(t.compactPhysically)
}

func agedDefragmentRow(t *turn) sample {
	t.age()
	return t.putsBeside(func() {
		for i, n := range t.s.cluster.Nodes {
			_, err := t.s.cluster.Client(i).Defragment(t.ctx, n.ClientURL())
			t.check("defragment "+n.Name, err)
		}
	})
}

// bulkRow sends transactions with that many puts and values of that size at full speed.
func bulkRow(puts, valueBytes int) func(*turn) sample {
	return func(t *turn) sample {
		t.age()
		t.size.duration *= bulkPhase
		unobserved := *t
		unobserved.observer = nil // the slowest request is a small put
		var bulk sample
		found := t.putsBeside(func() {
			bulk = unobserved.drive(bulkWriters, 0, func(c client) call {
				request := putsOf(keysUnder("bulk/"), c.number*puts, (c.number+1)*puts, randomValue(valueBytes), 0)
				return func(then func(error)) { c.conn.Call(txnMethod, request, done{}, then) }
			})
		})
		found[rate] = bulk[rate]
		return found
	}
}
