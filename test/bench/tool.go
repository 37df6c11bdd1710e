package main

import (
	"errors"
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

// toolRun is one invocation of the tool.
type toolRun struct {
	clients int
	// countFlag sets the number of requests, which shrinks with the length of a measurement.
	countFlag string
	requests  int
	args      []string
	// combine makes one sample of the summaries that the tool prints. It must be set if there are several.
	combine func(summaries []sample) sample
}

func toolRequests(clients, requests int, args ...string) toolRun {
	return toolRun{clients: clients, countFlag: "--total", requests: requests, args: args}
}

// toolRow runs the tool on a store with the usual keys.
func toolRow(clients, requests int, args ...string) func(*turn) sample {
	return func(t *turn) sample {
		t.s.fill(t.ctx, t.h, t.size.keys)
		return toolRequests(clients, requests, args...).measure(t)
	}
}

func (r toolRun) measure(t *turn) sample {
	clients := t.size.clients(r.clients)
	total := int(float64(r.requests) * float64(t.size.duration) / float64(fullSize.duration))
	var endpoints []string
	for _, n := range t.s.cluster.Nodes {
		endpoints = append(endpoints, n.ClientAddr)
	}
	cmd := exec.CommandContext(t.ctx, cluster.EtcdBenchmark(t.h), append([]string{
		"--endpoints=" + strings.Join(endpoints, ","), "--clients=" + strconv.Itoa(clients), "--conns=" + strconv.Itoa(min(max(clients/10, 1), toolConns)),
		r.countFlag + "=" + strconv.Itoa(total), "--precise",
	}, r.args...)...)
	t.observer.endSetup()
	before := t.s.cpu()
	report, err := cmd.Output() // its log is long, and goes with the error
	t.check(cmd.String(), err)
	used := t.s.cpu() - before
	memory := t.memory()
	summaries, err := parseTool(string(report))
	if err == nil && (r.combine != nil) != (len(summaries) == 2) {
		err = fmt.Errorf("its report has %d summaries", len(summaries))
	}
	if err != nil {
		t.h.Fatalf("%s: %v\n%s", cmd, err, report)
	}
	found := summaries[0]
	if r.combine != nil {
		found = r.combine(summaries)
	}
	const per = 100_000
	found[errorCount] = 0
	found[serverCPU] = used.Seconds() * per / float64(total)
	found[clientCPU] = (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds() * per / float64(total)
	found[heapMemory] = float64(memory)
	return found
}

var (
	toolSlowest = regexp.MustCompile(`Slowest:\s+([\d.e+-]+)`)
	// toolFigures have the patterns of each figure, in order of preference. The tool omits the percentiles that need more requests.
	toolFigures = map[string][]*regexp.Regexp{
		rate: {regexp.MustCompile(`Requests/sec:\s+([\d.e+-]+)`)},
		mean: {regexp.MustCompile(`Average:\s+([\d.e+-]+)`)},
		p50:  {regexp.MustCompile(`50% in ([\d.e+-]+)`), regexp.MustCompile(`Fastest:\s+([\d.e+-]+)`)}, // it also omits a median of 0
		p99:  {regexp.MustCompile(`99% in ([\d.e+-]+)`), toolSlowest},
	}
)

// parseTool reads the summaries of the tool's report. It lists requests that have failed behind the others: there must be none.
func parseTool(report string) (summaries []sample, err error) {
	if _, failed, found := strings.Cut(report, "Error distribution:"); found {
		return nil, fmt.Errorf("requests failed: %s", strings.TrimSpace(failed))
	}
	for _, text := range strings.Split(report, "\nSummary:\n")[1:] {
		found := sample{}
		for name, patterns := range toolFigures {
			if found[name], err = firstFigure(text, patterns); err != nil {
				return nil, fmt.Errorf("the figure %q: %w", name, err)
			}
		}
		summaries = append(summaries, found)
	}
	if len(summaries) == 0 {
		return nil, errors.New("its report has no summary")
	}
	return summaries, nil
}

func firstFigure(summary string, patterns []*regexp.Regexp) (float64, error) {
	for _, pattern := range patterns {
		if match := pattern.FindStringSubmatch(summary); match != nil {
			return strconv.ParseFloat(match[1], 64)
		}
	}
	return 0, errors.New("the report does not have it")
}
