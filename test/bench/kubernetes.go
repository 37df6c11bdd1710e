package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/kubeload"
)

// The profile rows run the load of a Kubernetes cluster with 5,000 nodes; see the package kubeload.

// fullProfile is the shortest run with the real amount of data and the real compaction interval.
const fullProfile = 20 * time.Minute

// largeQuota is the quota of Kubernetes' own test with 5,000 nodes.
var largeQuota = []string{"--quota-backend-bytes=21474836480"}

// cloudDisk is the baseline of a general-purpose cloud volume.
var cloudDisk = cluster.DiskLimits{IOPS: 3000, BytesPerSecond: 125e6}

// kubernetesSize is the size of the profile rows and the storage rows.
type kubernetesSize struct {
	profile      kubeload.Profile // before scaling
	duration     time.Duration    // of a profile row
	listed       int              // pods in listRow
	defragmented int64            // bytes of values in defragmentRow
	trickle      time.Duration    // length of trickleRow
}

// scaled returns the profile for the duration: even a short run has four compactions.
func (z kubernetesSize) scaled() kubeload.Profile {
	return z.profile.Scaled(min(1, z.duration.Seconds()/fullProfile.Seconds()))
}

// background returns the request rates of the profile with few stored pods and events and without compactions, for runs whose data is a
// number of large values.
func (z kubernetesSize) background(largeBytes int64) kubeload.Profile {
	p := z.profile.Scaled(0.001)
	p.Events = max(p.Events, 5*p.EventsPerLease)
	p.CompactEvery, p.LargeBytes = 0, largeBytes
	return p
}

func explainProfile(w io.Writer, z size) {
	p, label := z.kubernetes.scaled(), "Full run"
	if p != kubeload.FiveThousandNodes {
		label = "**Scaled run**"
	}
	fmt.Fprintf(w, "%s of %v, with %d stored pods, %d stored events and a compaction every %v.\n\n",
		label, z.kubernetes.duration, p.Pods, p.Events, p.CompactEvery)
}

// Names of the figures of the profile rows.
const (
	leaseP50       = "lease renewals p50"
	leaseP99       = "lease renewals p99"
	podP50         = "pod writes p50"
	podP99         = "pod writes p99"
	relistTime     = "relist time"
	serverCores    = "server CPU in cores"
	clientCores    = "client CPU in cores"
	directorySize  = "data directory"
	throttledShare = "share of the written bytes under the limits"
	failedWrites   = "failed writes"
	wrongEvents    = "missing or wrong watch events"
	wrongKeys      = "missing or wrong keys"
)

var checkLines = []line{
	never("Failed writes", failedWrites),
	never("Missing or wrong watch events", wrongEvents),
	never("Missing or wrong keys", wrongKeys),
}

// profileLines takes the targets for the bytes written and the file size, for CPU, for the p99 of lease renewals, and for a relist.
func profileLines(bytes, cpu, latency, relist float64) []line {
	return append([]line{
		lower("Median latency of lease renewals", leaseP50, seconds, 0),
		lower("p99 latency of lease renewals", leaseP99, seconds, latency),
		lower("Median latency of pod writes", podP50, seconds, 0),
		lower("p99 latency of pod writes", podP99, seconds, 0),
		lower("Time of an API server's relist", relistTime, seconds, relist),
		lower("Server CPU, in cores", serverCores, plain, cpu),
		lower("Peak memory, all members", memoryPeak, inBytes, 0),
		lower("Bytes written per member and second", deviceWrites, inBytes, bytes),
		lower("Database size at the end", fileAtEnd, inBytes, bytes),
		counted("Seconds with a write over 100 ms", stalls),
		counted("Of these, not explained by the bare fsync loop", ownStalls),
		counted("Elections", elections),
	}, checkLines...)
}

// profileRows have one section each, so that each can be measured alone and at its own duration.
var profileRows = []row{
	{name: "k8s", what: "5,000 nodes", fresh: true, most: 1, flags: largeQuota,
		measure: profileRow(variant{}), lines: profileLines(0.6, 0.6, 0.5, 0.7)},
	{name: "k8s-random", what: "5,000 nodes, incompressible values", fresh: true, most: 1, flags: largeQuota,
		measure: profileRow(variant{incompressible: true}), lines: profileLines(1, 0, 0, 0)},
	{name: "k8s-throttled", what: "5,000 nodes, 3,000 IOPS and 125 MB/s per member", fresh: true, most: 1, flags: largeQuota, disk: cloudDisk,
		measure: profileRow(variant{}), lines: append(profileLines(0.6, 0.6, 0.5, 0.7),
			line{work: "Share of the written bytes under the limits", figure: throttledShare, unit: quotient})},
}

type variant struct {
	incompressible bool
	divisor        int // of the size of the Kubernetes cluster; 0 means 1
}

func profileRow(v variant) func(*turn) sample {
	// Filling the store takes less time than the run.
	return guarded(func(z size) time.Duration { return 2 * z.kubernetes.duration }, func(t *turn) sample {
		p, length := t.size.kubernetes.scaled(), t.size.kubernetes.duration
		p.Incompressible = v.incompressible
		if d := v.divisor; d > 0 {
			p.Nodes, p.PodsPerSecond = max(p.Nodes/d, 50), max(p.PodsPerSecond/d, 1)
			p.Pods, p.Events = max(p.Pods/d, 50), max(p.Events/d, 2*p.EventsPerLease)
			t.age()
			t.compactPhysically()
		}
		load := t.fillKubernetes(p)
		term := t.term()
		follower := t.s.cluster.Nodes[t.s.cluster.Followers()[0]].ClientAddr
		t.wait(t.size.settle)
		disk := t.meterDisk()
		peaks := t.startMonitor(func(error) {}) // guarded reports a member that died
		cpu, own := t.s.cpu(), ownCPU()

		t.observer.follow(load)
		t.check("start the load", load.Start(t.ctx))
		begin := time.Now()
		var profiles *profiling
		if t.profiles != "" {
			profiles = t.profile(min(length, 30*time.Second))
		}
		t.wait(length * 3 / 8) // between the second and the third compaction
		relisted := make(chan error, 1)
		var relist time.Duration
		go func() {
			begin := time.Now()
			_, err := kubeload.List(t.ctx, follower, kubeload.Watched...)
			relist = time.Since(begin)
			relisted <- err
		}()
		t.wait(time.Until(begin.Add(length)))
		t.check("stop the load", load.Stop(t.ctx))
		t.check("relist", <-relisted)
		end := time.Now()

		cpu, own = t.s.cpu()-cpu, ownCPU()-own
		found := disk.perSecond(length)
		writes := writesOf(load, begin, end, kubeload.Watched...)
		count := float64(len(writes.latencies) + writes.errors)
		found[rate] = float64(len(writes.latencies)) / length.Seconds()
		found[serverCPU], found[clientCPU] = cpu.Seconds()/count*100_000, own.Seconds()/count*100_000
		found[serverCores], found[clientCores] = cpu.Seconds()/length.Seconds(), own.Seconds()/length.Seconds()
		found[p50], found[p99] = writes.percentiles()
		found[leaseP50], found[leaseP99] = writesOf(load, begin, end, kubeload.Lease).percentiles()
		found[podP50], found[podP99] = writesOf(load, begin, end, kubeload.Pod).percentiles()
		found[relistTime], found[compactions] = relist.Seconds(), float64(load.Compactions())
		found[memoryPeak] = float64(peaks.take().allMemory)
		found[fileAtEnd], found[directorySize] = t.databaseSize(), t.directorySize()
		found[elections] = float64(t.term() - term)
		if profiles != nil {
			profiles.end()
		}
		return t.verify(load, found)
	})
}

// check ends the row if a step failed or the run was interrupted.
func (t *turn) check(step string, err error) {
	if t.ctx.Err() == context.Canceled {
		t.h.stop()
	}
	if err != nil {
		t.h.Fatalf("%s on %s: %s: %v", t.row, t.s.name, step, err)
	}
}

// fillKubernetes stores the objects of a profile, with the API servers spread over the members.
func (t *turn) fillKubernetes(p kubeload.Profile) *kubeload.Load {
	var addrs []string
	for _, n := range t.s.cluster.Nodes {
		addrs = append(addrs, n.ClientAddr)
	}
	load := kubeload.New(p, addrs)
	t.h.Cleanup(load.Close)
	t.check("fill the store", load.Fill(t.ctx))
	return load
}

// writesOf returns the outcomes of the writes that were due in a period.
func writesOf(load *kubeload.Load, from, to time.Time, of ...kubeload.Kind) *tally {
	y := &tally{}
	y.latencies, y.errors = load.Writes(from, to, of...)
	return y
}

// percentiles returns the median and the p99 in seconds. Failed requests count as the slowest.
func (y *tally) percentiles() (median, p99 float64) {
	return y.percentileWithErrors(50).Seconds(), y.percentileWithErrors(99).Seconds()
}

// verify adds the figures of checkLines to a sample, after the load has stopped.
func (t *turn) verify(load *kubeload.Load, found sample) sample {
	failures, err := load.Failures()
	if failures > 0 {
		t.h.Logf("    %s on %s: %d writes failed, the last: %v", t.row, t.s.name, failures, err)
	}
	events, err := load.CheckWatches(t.ctx)
	if err != nil {
		t.h.Logf("    %s on %s: watches have ended: %v", t.row, t.s.name, err)
	}
	nodes := t.s.cluster.Nodes
	keys, err := load.CheckKeys(t.ctx, nodes[len(nodes)-1].ClientAddr)
	t.check("verify the keys", err)
	found[failedWrites], found[wrongEvents], found[wrongKeys] = float64(failures), float64(events), float64(keys)
	return found
}

// databaseSize returns the largest dbSize that a member reports.
func (t *turn) databaseSize() (largest float64) {
	for i := range t.s.cluster.Nodes {
		largest = max(largest, t.databaseSizeOf(i))
	}
	return largest
}

func (t *turn) databaseSizeOf(member int) float64 {
	status, err := t.s.cluster.Status(member)
	t.check("read the status of "+t.s.cluster.Nodes[member].Name, err)
	return float64(status.DbSize)
}

// directorySize returns the disk usage of the largest data directory.
func (t *turn) directorySize() float64 {
	var sizes []int64
	for _, n := range t.s.cluster.Nodes {
		size, err := n.DiskUsage()
		t.check("measure the data directory of "+n.Name, err)
		sizes = append(sizes, size)
	}
	return float64(slices.Max(sizes))
}
