package main

import (
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

func TestParseTool(t *testing.T) {
	const report = `
Summary:
  Total:	0.463009945 secs.
  Slowest:	0.5 secs.
  Average:	0.009193378904000004 secs.
  Requests/sec:	1079.8904114251822

Latency distribution:
  50% in 0.007742415 secs.
  99% in 3.2e-02 secs.
`
	first := sample{rate: 1079.8904114251822, mean: 0.009193378904000004, p50: 0.007742415, p99: 0.032}
	fewRequests := sample{rate: first[rate], mean: first[mean], p50: first[p50], p99: 0.5}
	got, err := parseTool(report + strings.Replace(report, "99%", "95%", 1))
	if want := []sample{first, fewRequests}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
	for _, incomplete := range []string{"", strings.Replace(report, "Requests/sec", "", 1)} {
		if _, err := parseTool(incomplete); err == nil {
			t.Errorf("the report %q is accepted", incomplete)
		}
	}
	if _, err := parseTool(report + "\nError distribution:\n  [3]	context deadline exceeded\n"); err == nil || !strings.Contains(err.Error(), "deadline") {
		t.Errorf("requests have failed, and the error is %v", err)
	}
}

func TestEveryModeOfTheToolIsMeasured(t *testing.T) {
	testkit.SkipIfShort(t, "builds etcd's benchmark tool")
	help, err := exec.Command(cluster.EtcdBenchmark(t), "--help").Output()
	testkit.Must(t, err)
	known := []string{"completion", "help", "mvcc"} // these use no server
	for _, m := range toolModes {
		known = append(known, m.name())
	}
	var commands []string
	for _, match := range regexp.MustCompile(`(?m)^  ([a-z-]+) +[A-Z]`).FindAllStringSubmatch(string(help), -1) {
		commands = append(commands, match[1])
	}
	if slices.Sort(known); !slices.Equal(commands, known) {
		t.Errorf("the tool has the commands %v, but the rows cover %v", commands, known)
	}
}
