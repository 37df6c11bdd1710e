package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/kubeload"
)

// turn is one measurement of one system: what a row is given.
type turn struct {
	ctx   context.Context
	h     *host
	s     *system
	size  size
	row   string
	round int

	profiles  string             // directory for profiles of this system; none when empty
	throttles *cluster.Throttles // for rows with a throttled disk
	traces    string             // directory for execution traces of this system; none when empty
	quietDisk bool               // see row
	observer  *observer          // receives the measured requests; may be nil
}

// wait lets time pass where a server does not say when it is done.
func (t *turn) wait(d time.Duration) { pause(t.ctx, d) }

// rest waits until a member has returned its free memory, which QuorumKV does after 5 s of rest, and at most once in 10 s.
func (t *turn) rest() { t.wait(6 * t.size.settle) }

// size is how much the rows do.
type size struct {
	duration      time.Duration // of one measurement
	rounds        int           // measurements of each system
	longRounds    int           // if not 0, a further limit on the rounds of rows that have row.most
	uncapped      bool          // row.most is ignored
	untilDecided  bool          // the rows of the README get further rounds; see wantsRound
	value         int           // bytes, unless the row says otherwise
	keys          int           // of small stores
	most          int           // clients, unless the row has fewer
	large, missed int           // keys of large stores, and writes that a follower misses
	watchers      int
	watchedPuts   int // per second
	compactedPuts int // per second
	leases        int
	idle          int // watchers
	// settle lets a server finish what it does after its start, and after a load; none says when it is done.
	settle time.Duration
	// timeout limits a long operation, such as a catch-up, a compaction or a start with a large store.
	timeout time.Duration
	// starvation limits how long a member runs at the lowest CPU priority. It must leave enough of timeout for a catch-up.
	starvation time.Duration
	// errors is the share of calls that may fail before a measurement does.
	errors float64
	once   bool // rows that have more rounds than others have as many

	everyday   everydaySize
	isolation  isolationSize
	kubernetes kubernetesSize
}

func (z size) clients(n int) int { return min(n, z.most) }

// fullSize is the size of rows that are selected by an option.
var fullSize = size{
	duration: 3 * time.Second, rounds: 5, value: 256, keys: 10_000, most: 5000, large: 1_000_000, missed: 500_000,
	watchers: 1000, watchedPuts: 5000, compactedPuts: 1000, leases: 10_000, idle: 10_000, settle: 2 * time.Second, errors: 0.01,
	timeout: 15 * time.Minute, starvation: 10 * time.Minute,
	everyday: everydaySize{divisor: 1},
	isolation: isolationSize{
		values: 50_000, smallWrites: 650, largeWrites: 300, reads: 200, listers: 20, listed: 10_000,
		watches: 100_000, resumers: 100, behind: 200_000, deleted: 1_000_000, sustained: 100, compactEvery: 5 * time.Second,
	},
	kubernetes: kubernetesSize{
		profile: kubeload.FiveThousandNodes, duration: 3 * time.Minute, listed: 20_000, defragmented: 1e9, trickle: 2 * time.Minute,
	},
}

func quickSize() size {
	z := fullSize
	z.duration, z.rounds = 1500*time.Millisecond, 3
	return z
}

// row is one kind of work.
type row struct {
	name    string
	what    string // the workload, for the tables and the list of rows
	echo    bool   // also measured on the echo server
	bare    bool   // also measured on the bare cluster
	measure func(*turn) sample
	lines   []line

	// fresh systems are started for each measurement, alone. Others run side by side for a whole row.
	fresh bool
	// with is the name of a row whose systems this one goes on with, in the order of the list.
	with  string
	nodes int // default 3
	tls   bool
	// everyday rows take nodes and tls from the size, unless they set them.
	everyday bool
	// flags are added to the command lines of the members. A row with flags never shares its systems.
	flags []string
	// disk limits each member's disk during the measurement. Such a row needs cgroups, and is skipped without them.
	disk cluster.DiskLimits
	// quietDisk turns the fsync probe off, for a row that writes so little that the probe would distort the disk's counters.
	quietDisk bool
	// syncDelay is added to each sync. Such a row needs root.
	syncDelay time.Duration
	// distance is how long a message takes from member to member.
	distance time.Duration
	times    int // rounds for each of the size's; default 1
	most     int // rounds, if each takes minutes; 0: the size's
}

// line is a line of the table: one figure of a row, and what is asked of it.
type line struct {
	work   string // the label of the metric
	figure string
	unit   unit
	// What is asked; 0 is nothing. Bounds of figures that shall be small are the most, of others the least.
	ratio float64 // QuorumKV's figure divided by etcd's
	own   float64 // QuorumKV's figure
	echo  float64 // QuorumKV's figure divided by the echo server's
	small bool
	// unpaired figures are drawn by lot in each round: their medians are compared, not round with round.
	unpaired bool
	// total figures count incidents: the rounds are added up, because a median would hide them. With none, the target is 0.
	total, none bool
}

func faster(ratio, echo float64) line {
	return line{work: "Throughput", figure: rate, unit: perSecond, ratio: ratio, echo: echo}
}

func lower(work, figure string, u unit, ratio float64) line {
	return line{work: work, figure: figure, unit: u, ratio: ratio, small: true}
}

func counted(work, figure string) line {
	return line{work: work, figure: figure, unit: whole, total: true}
}

func never(work, figure string) line {
	return line{work: work, figure: figure, unit: whole, total: true, none: true}
}

// largeRounds are those of rows that write a large store for each round.
const largeRounds = 3

// rows are all rows, in the order in which they run.
var rows = slices.Concat(speedRows, modeRows, everydayRows, variantRows, profileRows, storageRows, isolationRows, cloudRows, resumeRows)

// speedRows are the rows with simple requests. Each row must be in one of the sections in report.go.
var speedRows = []row{
	{name: "put-1000", what: "Put, 1,000 clients", echo: true, measure: putRow(1000, 256), lines: []line{
		faster(2.0, 0),
		lower("p99 latency", p99, seconds, 0.5),
		lower("Server CPU per 100,000 puts", serverCPU, cpuSeconds, 0.45),
	}},
	{name: "put-1", what: "Put, 1 client", echo: true, bare: true, measure: putRow(1, 256), lines: []line{
		lower("Mean latency", mean, seconds, 0.55),
	}},
	{name: "put-4k", what: "Put, 4 KiB values, 200 clients", echo: true, measure: putRow(200, 4<<10), lines: []line{
		faster(1.8, 0),
	}},
	{name: "range-1000", what: "Linearizable read, 1,000 clients", echo: true, bare: true,
		measure: rangeRow(1000, false), lines: []line{
			faster(1.5, 0.90),
		}},
	{name: "range-serializable-1000", what: "Serializable read, 1,000 clients", echo: true,
		measure: rangeRow(1000, true), lines: []line{
			faster(1.1, 0.95),
		}},
	{name: "range-1", what: "Linearizable read, 1 client", echo: true, measure: rangeRow(1, false), lines: []line{
		lower("Mean latency", mean, seconds, 0.6),
	}},
	{name: "range-10k", what: "Range of 10,000 keys, 20 clients", measure: scanRow, lines: []line{
		{work: "Throughput in MB/s", figure: megabytes, unit: plain, ratio: 2.0},
		lower("Peak memory, all members", memoryPeak, inBytes, 0.5),
	}},
	{name: "txn-300", what: "Compare-and-swap, 300 clients", measure: txnRow(300), lines: []line{
		faster(2.0, 0),
	}},
	{name: "mixed-1000", what: "90% reads and 10% puts, 1,000 clients", echo: true, measure: mixedRow(1000), lines: []line{
		faster(1.5, 0),
	}},
	// TLS is no excuse: the same is asked as without.
	{name: "put-1000-tls", what: "Put over mTLS, 1,000 clients", tls: true, measure: putRow(1000, 256), lines: []line{
		faster(2.0, 0),
	}},
	{name: "put-1-tls", what: "Put over mTLS, 1 client", tls: true, measure: putRow(1, 256), lines: []line{
		lower("Mean latency", mean, seconds, 0.55),
	}},
	{name: "range-1000-tls", what: "Linearizable read over mTLS, 1,000 clients", tls: true,
		measure: rangeRow(1000, false), lines: []line{
			faster(1.5, 0),
		}},
	{name: "far-apart", what: "Members 10 ms apart, 1 client", distance: 10 * time.Millisecond, measure: farApartRow, lines: []line{
		lower("Median put latency, leader", leaderPut, seconds, 0),
		lower("Median put latency, follower", followerPut, seconds, 0.55),
		lower("Median linearizable read latency, leader", leaderRange, seconds, 0),
		lower("Median linearizable read latency, follower", followerRange, seconds, 0.55),
	}},
	// The same work with etcd's own tool, which takes more of the processor than all servers together.
	{name: "tool-put-1000", what: "Put with the benchmark tool, 1,000 clients",
		echo: true, measure: toolRow(1000, 60_000, "put", "--val-size=256", "--key-space-size=10000"), lines: []line{
			faster(1.8, 0),
			lower("p99 latency", p99, seconds, 0),
			lower("Server CPU per 100,000 puts", serverCPU, cpuSeconds, 0.5),
		}},
	{name: "tool-range-1000", what: "Linearizable read with the benchmark tool, 1,000 clients",
		echo: true, measure: toolRow(1000, 100_000, "range", "00000000"), lines: []line{
			faster(1.45, 0),
			lower("p99 latency", p99, seconds, 0),
		}},
	{name: "tool-put-1", what: "Put with the benchmark tool, 1 client",
		echo: true, measure: toolRow(1, 3000, "put", "--val-size=256"), lines: []line{
			lower("Mean latency", mean, seconds, 0.7),
		}},
	{name: "tool-range-1", what: "Linearizable read with the benchmark tool, 1 client",
		echo: true, measure: toolRow(1, 6000, "range", "00000000"), lines: []line{
			lower("Mean latency", mean, seconds, 0),
		}},
	{name: "client-txn-300", what: "Compare-and-swap with the Go client, 300 clients",
		measure: goClientTxnRow(300), lines: []line{
			faster(1.8, 0),
			lower("p99 latency", p99, seconds, 0),
		}},
	{name: "watch-fanout", what: "Watch fan-out, 1 writer and 1,000 watchers", measure: fanoutRow, lines: []line{
		{work: "Event throughput", figure: rate, unit: perSecond, ratio: 2.0},
	}},
	{name: "watch-latency", what: "One watcher per member, 5,000 puts/s", measure: watchLatencyRow, lines: []line{
		lower("p99 event latency", p99, seconds, 0.5),
	}},
	{name: "watch-from-send", what: "From sending a put to its event, 100 watchers", measure: eventFromSendRow, lines: []line{
		lower("Median event latency", p50, seconds, 0.8),
		lower("p99 event latency", p99, seconds, 0.9),
		lower("Median response of the put", putResponse, seconds, 0),
	}},
	{name: "keep-alive", what: "Keep-alives for 10,000 leases, 1,000 clients", measure: keepAliveRow(1000), lines: []line{
		faster(2.0, 0),
	}},
	{name: "memory", what: "Idle cluster with 1,000,000 keys", fresh: true, most: largeRounds, measure: memoryRow, lines: []line{
		lower("Memory per member", heapMemory, inBytes, 0.5),
	}},
	{name: "restart", what: "Follower restart with 1,000,000 keys", fresh: true, most: largeRounds, with: "memory", measure: restartRow, lines: []line{
		lower("Time until ready", readyTime, seconds, 0.4),
	}},
	{name: "catch-up", what: "Follower restart after 500,000 missed writes", fresh: true, most: largeRounds, with: "memory",
		measure: catchUpRow, lines: []line{
			lower("Catch-up time", caughtUp, seconds, 0.5),
		}},
	{name: "compaction", what: "Compaction of 1,000,000 revisions", fresh: true, most: largeRounds, with: "memory",
		measure: compactionRow, lines: []line{
			{work: "p99 put latency relative to before", figure: slowdown, unit: times,
				own: 1.5, small: true},
		}},
	{name: "many-keys", what: "Single member with 10,000,000 keys", fresh: true, nodes: 1, most: 1,
		measure: manyKeysRow, lines: []line{
			lower("Time to write the first million", firstPart, seconds, 0),
			lower("Time to write the tenth million", lastPart, seconds, 0),
			lower("Memory", heapMemory, inBytes, 0),
			{work: "Restart time", figure: readyTime, unit: seconds, own: 10, small: true},
			lower("Time to count all keys", countTime, seconds, 0),
			lower("Time to list a page of 500 keys", pageTime, seconds, 0),
		}},
	{name: "snapshot", what: "Snapshot of 1,000,000 keys with 1 KiB values", fresh: true, most: largeRounds,
		measure: snapshotRow, lines: []line{
			lower("Time to save", saveTime, seconds, 1.3),
			lower("p99 latency of concurrent puts", savedP99, seconds, 1.0),
		}},
	{name: "failover", what: "Leader failover", times: 4, measure: failoverRow, lines: []line{
		{work: "Write gap after SIGKILL", figure: killGap, unit: seconds,
			ratio: 1.0, small: true, unpaired: true},
		{work: "Write gap after a graceful stop", figure: stopGap, unit: seconds, own: 0.050, small: true, unpaired: true},
	}},
	{name: "members", what: "Membership changes, 1,000 clients", fresh: true,
		measure: membersRow, lines: []line{
			{work: "Write gap while adding a member", figure: addGap, unit: seconds,
				own: 0.050, small: true, unpaired: true},
			{work: "Write gap while removing the leader", figure: removeGap, unit: seconds, own: 1.5, small: true, unpaired: true},
		}},
	{name: "join", what: "New member, 500 puts/s", fresh: true, most: largeRounds, measure: pacedJoinRow, lines: []line{
		lower("Time until it votes", joinTime, seconds, 0.5),
		{work: "Put rate relative to before", figure: rateThen, unit: times, own: 0.9},
	}},
	{name: "join-busy", what: "New member, 8 clients at full speed", fresh: true, most: largeRounds,
		with: "join", measure: joinRow, lines: []line{
			lower("Time until it votes", joinTime, seconds, 0.5),
			{work: "Put rate relative to before", figure: rateThen, unit: times, own: 0.9},
		}},
	{name: "join-idle", what: "New member at the lowest CPU priority, 8 clients at full speed", fresh: true, most: largeRounds, with: "join",
		measure: idleJoinRow, lines: []line{
			lower("Time until it votes", joinTime, seconds, 0.5),
			{work: "Put rate relative to before", figure: rateThen, unit: times, own: 0.9},
			counted("Joins that starved until the member was given CPU time", starvedJoins),
		}},
	{name: "join-apart", what: "New member on a dedicated CPU, 8 clients at full speed", fresh: true, most: largeRounds,
		with: "join", measure: joinApartRow, lines: []line{
			lower("Time until it votes", joinTime, seconds, 0.5),
			{work: "Put rate relative to before", figure: rateThen, unit: times, own: 0.9},
		}},
	{name: "users", what: "Put with authentication, 1,000 clients", fresh: true, measure: usersRow, lines: []line{
		{work: "Throughput relative to no authentication", figure: usersRate, unit: times, own: 0.95},
	}},
	{name: "watch-idle", what: "Single member with 10,000 idle watchers", fresh: true, nodes: 1,
		measure: idleWatchersRow, lines: []line{
			lower("Memory per watcher", bytesEach, inBytes, 0),
		}},
}

var baseErrors = counted("Failed base load requests", errorCount)

var watchLines = []line{
	never("Elections", elections),
	lower("Server CPU", totalCPU, cpuSeconds, 1),
	lower("Server CPU above the base load", extraCPU, cpuSeconds, 0),
	baseErrors,
}

var deleteLines = []line{
	never("Elections", elections),
	never("Other leases lost", leasesLost),
	lower("Time until the keys are deleted", heavyTime, seconds, 0),
	baseErrors,
}

// isolationRows have a table of their own.
var isolationRows = []row{
	{name: "noisy-lists", what: "20 clients list 60 MB at a time", fresh: true, most: largeRounds,
		measure: isolated(listsRow), lines: []line{
			lower("p99 of small writes, base load alone", aloneWriteP99, seconds, 0),
			lower("p99 of reads, base load alone", aloneReadP99, seconds, 0),
			lower("p99 of small writes", smallWriteP99, seconds, 0),
			lower("p99 of reads", readP99, seconds, 0),
			{work: "p99 of small writes relative to alone", figure: writeSlowdown, unit: times, own: 5, small: true},
			{work: "p99 of reads relative to alone", figure: readSlowdown, unit: times, own: 5, small: true},
			{work: "List throughput in MB/s", figure: megabytes, unit: plain, ratio: 1},
			lower("Peak memory, all members", memoryPeak, inBytes, 0),
			counted("Failed lists", heavyErrors),
			baseErrors,
		}},
	{name: "noisy-watches", what: "100,000 watches are opened, triggered and closed", fresh: true, most: largeRounds,
		with: "noisy-lists", measure: isolated(watchStormRow), lines: watchLines},
	{name: "noisy-resume", what: "100 watches resume 200,000 changes behind", fresh: true, most: largeRounds,
		with: "noisy-lists", measure: isolated(resumeRow), lines: watchLines},
	{name: "noisy-delete", what: "Delete of 1,000,000 keys", fresh: true, most: largeRounds,
		with: "noisy-lists", measure: isolated(deleteRow), lines: deleteLines},
	{name: "noisy-revoke", what: "Revocation of a lease with 1,000,000 keys", fresh: true, most: largeRounds,
		with: "noisy-lists", measure: isolated(revokeRow), lines: deleteLines},
	{name: "noisy-writes", what: "Puts at full speed, compaction every 5 s", fresh: true, most: 1,
		measure: isolated(sustainedRow), lines: []line{
			faster(0, 0),
			lower("p99 of small writes", smallWriteP99, seconds, 0),
			lower("Database size at half time", fileAtHalf, inBytes, 0),
			lower("Database size at the end", fileAtEnd, inBytes, 0),
			{work: "Final size relative to half time", figure: fileGrowth, unit: times, own: 1, small: true},
			{work: "Final size relative to the size target", figure: fileByBound,
				unit: times, own: 1, small: true},
			counted("Failed heavy client requests", heavyErrors),
			baseErrors,
			never("Leases of 10 s lost", usualLeasesLost),
			counted("Leases of 2 s lost", leasesLost),
		}},
}

// quickRows are those of the quick run.
var quickRows = []string{"put-1000", "put-1", "range-1000", "range-serializable-1000", "range-1", "txn-300", "mixed-1000"}

// rounds of a row.
func (z size) roundsOf(r row) int {
	if r.most > 0 && !z.uncapped {
		return min(z.rounds, r.most, cmp.Or(z.longRounds, r.most))
	}
	if z.once {
		return z.rounds
	}
	return z.rounds * max(r.times, 1)
}

func rowNames() []string { return namesOf(rows) }

func namesOf(rows []row) (names []string) {
	for _, r := range rows {
		names = append(names, r.name)
	}
	return names
}
