package main

import (
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// Rows with etcd's own tool: what people see who measure with it. It takes more processor than the clients of the other rows, which the
// servers lack.

// toolConns is the most connections that the tool has. Ten clients share one.
const toolConns = 100

// toolRow runs the tool on a store with the usual keys.
func toolRow(clients, requests int, args ...string) func(*turn) sample {
	return func(t *turn) sample {
		t.s.fill(t.ctx, t.h, t.size.keys)
		return runTool(clients, requests, args...)(t)
	}
}

const settledMemory = "memory after the pause"

var toolMemoryLines = []line{
	lower("Memory when the load ends, all members", heapMemory, inBytes, 1.0),
	lower("Memory 2 s later", settledMemory, inBytes, 1.0),
	lower("p99 latency", p99, seconds, 0),
}

// toolMemoryRow runs the tool on an empty store, and measures the memory again after a pause.
func toolMemoryRow(clients, requests int, args ...string) func(*turn) sample {
	return func(t *turn) sample {
		found := runTool(clients, requests, args...)(t)
		t.wait(t.size.settle)
		memory, _, err := t.s.memory()
		t.check("read the members' memory", err)
		found[settledMemory] = float64(memory)
		return found
	}
}

// runTool has the tool make so many requests of one kind, fewer if measurements are shorter.
func runTool(clients, requests int, args ...string) func(*turn) sample {
	return func(t *turn) sample {
		clients := t.size.clients(clients)
		total := int(float64(requests) * float64(t.size.duration) / float64(fullSize.duration))
		var endpoints []string
		for _, n := range t.s.cluster.Nodes {
			endpoints = append(endpoints, n.ClientAddr)
		}
		path := cluster.EtcdBenchmark(t.h)
		cmd := exec.CommandContext(t.ctx, path, append([]string{
			"--endpoints=" + strings.Join(endpoints, ","), "--clients=" + strconv.Itoa(clients), "--conns=" + strconv.Itoa(min(max(clients/10, 1), toolConns)),
			"--total=" + strconv.Itoa(total), "--precise",
		}, args...)...)
		t.observer.endSetup()
		before := t.s.cpu()
		report, err := cmd.Output() // its log is long, and goes with the error
		if err != nil {
			t.h.Fatalf("%s: %v", cmd, err)
		}
		used := t.s.cpu() - before
		memory, _, err := t.s.memory()
		if err != nil {
			t.h.Fatalf("%v", err)
		}
		found, err := parseTool(string(report))
		if err != nil {
			t.h.Fatalf("%s: %v\n%s", cmd, err, report)
		}
		const per = 100_000
		found[serverCPU] = used.Seconds() * per / float64(total)
		found[clientCPU] = (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds() * per / float64(total)
		found[heapMemory] = float64(memory)
		return found
	}
}

// toolFigures are what the tool prints of a measurement.
var toolFigures = map[string]*regexp.Regexp{
	rate: regexp.MustCompile(`Requests/sec:\s+([\d.e+-]+)`),
	mean: regexp.MustCompile(`Average:\s+([\d.e+-]+)`),
	p50:  regexp.MustCompile(`50% in ([\d.e+-]+)`),
	p99:  regexp.MustCompile(`99% in ([\d.e+-]+)`),
}

// parseTool reads the tool's report. It lists requests that have failed behind the others: there must be none.
func parseTool(report string) (sample, error) {
	if _, failed, found := strings.Cut(report, "Error distribution:"); found {
		return nil, fmt.Errorf("requests failed: %s", strings.TrimSpace(failed))
	}
	found := sample{errorCount: 0}
	for name, pattern := range toolFigures {
		match := pattern.FindStringSubmatch(report)
		if match == nil {
			return nil, fmt.Errorf("its report does not have the figure %q", name)
		}
		v, err := strconv.ParseFloat(match[1], 64)
		if err != nil {
			return nil, err
		}
		found[name] = v
	}
	return found, nil
}
