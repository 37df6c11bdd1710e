package main

import (
	"context"
	"slices"
	"time"
)

// turn is one measurement of one system: what a row is given.
type turn struct {
	ctx   context.Context
	h     *host
	s     *system
	size  size
	row   string
	round int
}

// wait lets time pass where a server does not say when it is done.
func (t *turn) wait(d time.Duration) { pause(t.ctx, d) }

// size is how much the rows do.
type size struct {
	duration      time.Duration // of one measurement
	rounds        int           // measurements of each system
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
	// errors is the share of calls that may fail before a measurement does.
	errors float64
	once   bool // rows that have more rounds than others have as many

	isolation isolationSize
}

func (z size) clients(n int) int { return min(n, z.most) }

// fullSize is that of the published table.
var fullSize = size{
	duration: 3 * time.Second, rounds: 5, value: 256, keys: 10_000, most: 5000, large: 1_000_000, missed: 500_000,
	watchers: 1000, watchedPuts: 5000, compactedPuts: 1000, leases: 10_000, idle: 10_000, settle: 2 * time.Second, errors: 0.01,
	isolation: isolationSize{
		values: 50_000, smallWrites: 650, largeWrites: 300, reads: 200, listers: 20, listed: 10_000,
		watches: 100_000, resumers: 100, behind: 200_000, deleted: 1_000_000, sustained: 100, compactEvery: 5 * time.Second,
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
	what    string // the work, for the list of rows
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
	// distance is how long a message takes from member to member.
	distance time.Duration
	times    int // rounds for each of the size's; default 1
	most     int // rounds, if each takes minutes; 0: the size's
}

// line is a line of the table: one figure of a row, and what is asked of it.
type line struct {
	work   string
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

func faster(work string, ratio, echo float64) line {
	return line{work: work + ": per second", figure: rate, unit: perSecond, ratio: ratio, echo: echo}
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

// rows are all rows, in the order of the tables.
var rows = slices.Concat(speedRows, isolationRows)

// speedRows are the rows of the main table.
var speedRows = []row{
	{name: "put-1000", what: "put, 1,000 clients on 100 connections", echo: true, measure: putRow(1000, 256), lines: []line{
		faster("put, 1,000 clients on 100 connections", 2.0, 0),
		lower("the same: p99 latency", p99, seconds, 0.5),
		lower("the same: server CPU seconds per 100,000 puts, all nodes", serverCPU, cpuSeconds, 0.45),
	}},
	{name: "put-1", what: "put, 1 client", echo: true, bare: true, measure: putRow(1, 256), lines: []line{
		lower("put, 1 client: mean latency", mean, seconds, 0.55),
	}},
	{name: "put-4k", what: "put, 4 KiB values, 200 clients", echo: true, measure: putRow(200, 4<<10), lines: []line{
		faster("put, 4 KiB values, 200 clients", 1.8, 0),
	}},
	{name: "range-1000", what: "range, one key, linearizable, 1,000 clients", echo: true, bare: true,
		measure: rangeRow(1000, false), lines: []line{
			faster("range, one key, linearizable, 1,000 clients", 1.5, 0.90),
		}},
	{name: "range-serializable-1000", what: "range, one key, serializable, 1,000 clients", echo: true,
		measure: rangeRow(1000, true), lines: []line{
			faster("range, one key, serializable, 1,000 clients", 1.1, 0.95),
		}},
	{name: "range-1", what: "range, one key, linearizable, 1 client", echo: true, measure: rangeRow(1, false), lines: []line{
		lower("range, one key, linearizable, 1 client: mean latency", mean, seconds, 0.6),
	}},
	{name: "range-10k", what: "range over 10,000 keys, 20 clients", measure: scanRow, lines: []line{
		{work: "range over 10,000 keys, 20 clients: MB/s", figure: megabytes, unit: plain, ratio: 2.0},
		lower("the same: memory, all nodes", memoryPeak, inBytes, 0.5),
	}},
	{name: "txn-300", what: "transactions, compare-and-swap, 300 clients", measure: txnRow(300), lines: []line{
		faster("txn compare-and-swap (the Kubernetes update), 300 clients", 2.0, 0),
	}},
	{name: "mixed-1000", what: "90 % range, 10 % put, 1,000 clients", echo: true, measure: mixedRow(1000), lines: []line{
		faster("mixed 90 % range, 10 % put, 1,000 clients", 1.5, 0),
	}},
	// TLS is no excuse: the same is asked as without.
	{name: "put-1000-tls", what: "put over TLS, 1,000 clients on 100 connections", tls: true, measure: putRow(1000, 256), lines: []line{
		faster("put over TLS, 1,000 clients on 100 connections", 2.0, 0),
	}},
	{name: "put-1-tls", what: "put over TLS, 1 client", tls: true, measure: putRow(1, 256), lines: []line{
		lower("put over TLS, 1 client: mean latency", mean, seconds, 0.55),
	}},
	{name: "range-1000-tls", what: "range over TLS, one key, linearizable, 1,000 clients", tls: true,
		measure: rangeRow(1000, false), lines: []line{
			faster("range over TLS, one key, linearizable, 1,000 clients", 1.5, 0),
		}},
	{name: "far-apart", what: "1 client, messages between members take 10 ms", distance: 10 * time.Millisecond, measure: farApartRow, lines: []line{
		lower("members 10 ms apart, 1 client: median of a put through the leader", leaderPut, seconds, 0),
		lower("the same, through a follower", followerPut, seconds, 0.55),
		lower("members 10 ms apart, 1 client: median of a linearizable range through the leader", leaderRange, seconds, 0),
		lower("the same, through a follower", followerRange, seconds, 0.55),
	}},
	// The same work with etcd's own tool, which takes more of the processor than all servers together.
	{name: "tool-put-1000", what: "put with etcd's benchmark tool, 1,000 clients on 100 connections",
		echo: true, measure: toolRow(1000, 60_000, "put", "--val-size=256", "--key-space-size=10000"), lines: []line{
			faster("put with etcd's benchmark tool, 1,000 clients on 100 connections", 1.8, 0),
			lower("the same: p99 latency", p99, seconds, 0),
			lower("the same: server CPU seconds per 100,000 puts, all nodes", serverCPU, cpuSeconds, 0.5),
			lower("the same: memory of all nodes afterwards (without mapped files)", heapMemory, inBytes, 1.0),
		}},
	{name: "tool-range-1000", what: "linearizable range with etcd's benchmark tool, 1,000 clients on 100 connections",
		echo: true, measure: toolRow(1000, 100_000, "range", "00000000"), lines: []line{
			faster("range with etcd's benchmark tool, one key, linearizable, 1,000 clients on 100 connections", 1.45, 0),
		}},
	{name: "tool-put-1", what: "put with etcd's benchmark tool, 1 client",
		echo: true, measure: toolRow(1, 3000, "put", "--val-size=256"), lines: []line{
			lower("put with etcd's benchmark tool, 1 client: mean latency", mean, seconds, 0.7),
		}},
	{name: "tool-range-1", what: "linearizable range with etcd's benchmark tool, 1 client",
		echo: true, measure: toolRow(1, 6000, "range", "00000000"), lines: []line{
			lower("range with etcd's benchmark tool, one key, linearizable, 1 client: mean latency", mean, seconds, 0),
		}},
	{name: "client-txn-300", what: "transactions, compare-and-swap, with etcd's Go client, 300 clients on 100 connections",
		measure: goClientTxnRow(300), lines: []line{
			faster("txn compare-and-swap with etcd's Go client, 300 clients on 100 connections", 1.8, 0),
		}},
	{name: "watch-fanout", what: "1 writer, 1,000 watchers", measure: fanoutRow, lines: []line{
		{work: "watch fan-out, 1 writer, 1,000 watchers: events per second", figure: rate, unit: perSecond, ratio: 2.0},
	}},
	{name: "watch-latency", what: "a watcher on each node under 5,000 puts per second", measure: watchLatencyRow, lines: []line{
		lower("watch latency under 5,000 puts/s: p99", p99, seconds, 0.5),
	}},
	{name: "keep-alive", what: "10,000 leases, 1,000 clients", measure: keepAliveRow(1000), lines: []line{
		faster("lease keep-alive, 10,000 leases", 2.0, 0),
	}},
	{name: "memory", what: "1,000,000 keys: memory of a node", fresh: true, most: largeRounds, measure: memoryRow, lines: []line{
		lower("memory of a node with 1,000,000 keys of 256 bytes (without mapped file)", heapMemory, inBytes, 0.5),
	}},
	{name: "restart", what: "1,000,000 keys: a node starts", fresh: true, most: largeRounds, with: "memory", measure: restartRow, lines: []line{
		lower("restart to ready with 1,000,000 keys", readyTime, seconds, 0.4),
	}},
	{name: "catch-up", what: "1,000,000 keys: a node missed 500,000 writes", fresh: true, most: largeRounds, with: "memory",
		measure: catchUpRow, lines: []line{
			lower("follower catch-up after 500,000 missed writes", caughtUp, seconds, 0.5),
		}},
	{name: "compaction", what: "puts while 1,000,000 revisions are compacted", fresh: true, most: largeRounds, with: "memory",
		measure: compactionRow, lines: []line{
			{work: "writes while compaction of 1,000,000 revisions runs: p99 by p99 idle", figure: slowdown, unit: times,
				own: 1.5, small: true},
		}},
	{name: "many-keys", what: "one member grows to 10,000,000 keys, lists them and starts again", fresh: true, nodes: 1, most: 1,
		measure: manyKeysRow, lines: []line{
			lower("one member, keys of 39 bytes, 12 clients with 100 puts at a time (one round): the first million", firstPart, seconds, 0),
			lower("the same: the tenth million", lastPart, seconds, 0),
			lower("10,000,000 keys: memory (without mapped file)", heapMemory, inBytes, 0),
			{work: "10,000,000 keys: restart to ready", figure: readyTime, unit: seconds, own: 10, small: true},
			lower("10,000,000 keys: count all", countTime, seconds, 0),
			lower("10,000,000 keys: a page of 500 (the Kubernetes list)", pageTime, seconds, 0),
		}},
	{name: "snapshot", what: "a snapshot of 1,000,000 keys with 1 KiB each is saved, beside 1,000 puts per second", fresh: true, most: largeRounds,
		measure: snapshotRow, lines: []line{
			lower("snapshot of 1,000,000 keys with 1 KiB each, saved by each system's own tool", saveTime, seconds, 1.3),
			lower("the same: p99 of 1,000 puts per second meanwhile", savedP99, seconds, 1.0),
		}},
	{name: "failover", what: "the leader is killed, and stopped", times: 4, measure: failoverRow, lines: []line{
		{work: "failover by SIGKILL of the leader: gap in acknowledged writes", figure: killGap, unit: seconds,
			ratio: 1.0, small: true, unpaired: true},
		{work: "the same, graceful stop", figure: stopGap, unit: seconds, own: 0.050, small: true, unpaired: true},
	}},
	{name: "members", what: "a member is added and promoted, and the leader removed, under 1,000 clients", fresh: true,
		measure: membersRow, lines: []line{
			{work: "a member is added, started and promoted under 1,000 clients: gap in acknowledged writes", figure: addGap, unit: seconds,
				own: 0.050, small: true, unpaired: true},
			{work: "the same, the leader is removed", figure: removeGap, unit: seconds, own: 1.5, small: true, unpaired: true},
		}},
	{name: "join", what: "a new member copies 1,000,000 keys beside 500 puts per second", fresh: true, most: largeRounds, measure: pacedJoinRow, lines: []line{
		lower("a new member with 1,000,000 keys, beside 500 puts per second: from its start until it votes", joinTime, seconds, 0.5),
		{work: "the same: puts per second of others meanwhile, by those before", figure: rateThen, unit: times, own: 0.9},
	}},
	{name: "join-busy", what: "a new member copies 1,000,000 keys beside 8 clients that write without a pause", fresh: true, most: largeRounds,
		with: "join", measure: joinRow, lines: []line{
			lower("a new member with 1,000,000 keys, beside 8 clients that write without a pause", joinTime, seconds, 0.5),
			{work: "the same: puts per second of others meanwhile, by those before", figure: rateThen, unit: times, own: 0.9},
		}},
	{name: "join-idle", what: "the same, and the new member gets only the processor time that is left", fresh: true, most: largeRounds, with: "join",
		measure: idleJoinRow, lines: []line{
			lower("a new member with 1,000,000 keys and the lowest priority, beside 8 clients that write without a pause", joinTime, seconds, 0.5),
			{work: "the same: puts per second of others meanwhile, by those before", figure: rateThen, unit: times, own: 0.9},
		}},
	{name: "join-apart", what: "the same, with a processor of the new member's own, as on a machine of its own", fresh: true, most: largeRounds,
		with: "join", measure: joinApartRow, lines: []line{
			lower("a new member with 1,000,000 keys and a processor of its own, beside 8 clients that write without a pause", joinTime, seconds, 0.5),
			{work: "the same: puts per second of others meanwhile, by those before", figure: rateThen, unit: times, own: 0.9},
		}},
	{name: "users", what: "put, 1,000 clients, with authentication on and off", fresh: true, measure: usersRow, lines: []line{
		{work: "put with authentication on, 1,000 clients: per second, by the same without", figure: usersRate, unit: times, own: 0.95},
	}},
	{name: "watch-idle", what: "memory of 10,000 idle watchers on one node", fresh: true, nodes: 1,
		measure: idleWatchersRow, lines: []line{
			lower("memory of an idle watcher, 10,000 on one node", bytesEach, inBytes, 0),
		}},
}

var baseErrors = counted("the same: failed requests of the base load", errorCount)

func watchLines(work string) []line {
	return []line{
		never(work+": elections", elections),
		lower("the same: server CPU, all members", totalCPU, cpuSeconds, 1),
		lower("the same, minus the CPU of the base load alone", extraCPU, cpuSeconds, 0),
		baseErrors,
	}
}

func deleteLines(work string) []line {
	return []line{
		never(work+": elections", elections),
		never("the same: other leases lost", leasesLost),
		lower("the same: time until the keys are gone", heavyTime, seconds, 0),
		baseErrors,
	}
}

// isolationRows have a table of their own.
var isolationRows = []row{
	{name: "noisy-lists", what: "the base load beside 20 clients that list 60 MB at a time", fresh: true, most: largeRounds,
		measure: isolated(listsRow), lines: []line{
			lower("base load alone: p99 of small writes", aloneWriteP99, seconds, 0),
			lower("the same: p99 of reads", aloneReadP99, seconds, 0),
			lower("20 clients list 60 MB at a time: p99 of small writes", smallWriteP99, seconds, 0),
			lower("the same: p99 of reads", readP99, seconds, 0),
			{work: "the same: p99 of small writes, divided by p99 alone", figure: writeSlowdown, unit: times, own: 3, small: true},
			{work: "the same: p99 of reads, divided by p99 alone", figure: readSlowdown, unit: times, own: 3, small: true},
			{work: "the same: MB/s listed", figure: megabytes, unit: plain},
			lower("the same: peak memory, all members", memoryPeak, inBytes, 0),
			counted("the same: failed lists", heavyErrors),
			baseErrors,
		}},
	{name: "noisy-watches", what: "the base load beside 100,000 watches that are opened, fired and closed", fresh: true, most: largeRounds,
		with: "noisy-lists", measure: isolated(watchStormRow), lines: watchLines("100,000 watches are opened, fired and closed")},
	{name: "noisy-resume", what: "the base load beside 100 watch streams that resume 200,000 changes behind", fresh: true, most: largeRounds,
		with: "noisy-lists", measure: isolated(resumeRow), lines: watchLines("100 watch streams resume 200,000 changes behind")},
	{name: "noisy-delete", what: "the base load beside a delete of 1,000,000 keys", fresh: true, most: largeRounds,
		with: "noisy-lists", measure: isolated(deleteRow), lines: deleteLines("a delete of 1,000,000 keys")},
	{name: "noisy-revoke", what: "the base load beside the revocation of a lease with 1,000,000 keys", fresh: true, most: largeRounds,
		with: "noisy-lists", measure: isolated(revokeRow), lines: deleteLines("a lease with 1,000,000 keys is revoked")},
	{name: "noisy-writes", what: "the base load beside writes at full speed for five minutes, compacted every 5 s", fresh: true, most: 1,
		measure: isolated(sustainedRow), lines: []line{
			faster("puts at full speed, compacted every 5 s (one round)", 0, 0),
			lower("the same: database file at half time", fileAtHalf, inBytes, 0),
			lower("the same: database file at the end", fileAtEnd, inBytes, 0),
			{work: "the same: file at the end, divided by the file at half time", figure: fileGrowth, unit: times, own: 1, small: true},
			{work: "the same: file at the end, divided by (4 × bytes written between compactions + live data)", figure: fileByBound,
				unit: times, own: 1, small: true},
			counted("the same: failed requests of the heavy clients", heavyErrors),
			baseErrors,
		}},
}

// quickRows are those of the quick run.
var quickRows = []string{"put-1000", "put-1", "range-1000", "range-serializable-1000", "range-1", "txn-300", "mixed-1000"}

// rounds of a row.
func (z size) roundsOf(r row) int {
	if r.most > 0 {
		return min(z.rounds, r.most)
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
