package main

import "fmt"

const settledMemory = "memory after the pause"

// toolMode is a mode of etcd's benchmark tool that uses a server.
type toolMode struct {
	row string
	run toolRun
	// rate and cpu are the targets; other modes must only not lose.
	rate, cpu float64
}

func (m toolMode) name() string { return m.run.args[0] }

// toolModes has every such mode, which TestEveryModeOfTheToolIsMeasured checks.
var toolModes = []toolMode{
	{row: "tool-put-memory", run: toolRequests(1000, 60_000, "put", "--val-size=256", "--sequential-keys")},
	{row: "tool-range", run: toolRequests(300, 60_000, "range", "absent")},
	{row: "tool-txn-memory", run: toolRequests(300, 30_000, "txn-put")},
	{row: "tool-txn-mixed", run: toolRun{300, "--total", 15_000, []string{"txn-mixed", "--key-space-size=100"}, readsAndWrites}},
	{row: "tool-stm", run: toolRequests(100, 15_000, "stm", "--keys=1000", "--keys-per-txn=2")},
	{row: "tool-keep-alive-memory", run: toolRequests(200, 60_000, "lease-keepalive"), rate: 1.3, cpu: 0.7},
	{row: "tool-watch", run: toolRun{30, "--put-total", 600, []string{"watch"}, creationsAndEvents}},
	{row: "tool-watch-get", run: toolRun{30, "--watchers", 10_000, []string{"watch-get", "--streams=3"}, nil}},
	{row: "tool-watch-latency", run: toolRun{100, "--put-total", 400, []string{"watch-latency"}, eventsAfterResponses}},
}

// readsAndWrites has the rate of all transactions, and the higher p99.
func readsAndWrites(s []sample) sample {
	return sample{rate: s[0][rate] + s[1][rate], p99: max(s[0][p99], s[1][p99])}
}

// creationsAndEvents has the rate of the events, and the p99 of creating a watch. The tool's latency of events is the time in its own queue.
func creationsAndEvents(s []sample) sample { return sample{rate: s[1][rate], p99: s[0][p99]} }

// eventsAfterResponses has the rate of the puts, which the tool limits, and the time from a put's response to its events. A faster response
// makes that time longer; eventFromSendRow measures from the send instead.
func eventsAfterResponses(s []sample) sample { return sample{rate: s[0][rate], p99: s[1][p99]} }

// modeRows run each mode on a new cluster.
var modeRows = func() (rows []row) {
	for _, m := range toolModes {
		rows = append(rows, row{
			name: m.row, what: fmt.Sprintf("`%s`, %d clients", m.name(), m.run.clients), fresh: true, most: largeRounds, measure: m.measure,
			lines: []line{
				faster(m.rate, 0),
				lower("p99 latency", p99, seconds, 0),
				lower("Server CPU per 100,000 requests", serverCPU, cpuSeconds, m.cpu),
				lower("Peak memory, all members", memoryPeak, inBytes, 0),
				lower("Memory when the load ends", heapMemory, inBytes, 1.0),
				lower("Memory 2 s later", settledMemory, inBytes, 1.0),
			},
		})
	}
	return rows
}()

func (m toolMode) measure(t *turn) (found sample) {
	peak, _, err := t.peakMemory(func() { found = m.run.measure(t) })
	t.check("read the members' memory", err)
	t.wait(t.size.settle)
	found[memoryPeak], found[settledMemory] = float64(peak), float64(t.memory())
	return found
}
