package drills

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill"
	"github.com/quorumkv/quorumkv/internal/drill/localcluster"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// On a running cluster, the client of the drill recovers only if the members redirect it.
func TestGrayFailureDependsOnRedirects(t *testing.T) {
	for flag, recovers := range map[string]bool{"--redirect-clients=true": true, "--redirect-clients=false": false} {
		t.Run(flag, func(t *testing.T) {
			c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), Flags: []string{"--enable-drills", "--drills-token=" + token, flag}})
			c.AwaitHealthy()
			dir := reportDir(t)
			got := quorumctl(t, "drill", "gray-failure", "--endpoints", strings.Join(c.Endpoints(), ","), "--drills-token", token,
				"--rounds", "1", "--duration", "1s", "--clients", "2", "--report", dir)
			r := readReport(t, dir)
			stuck := strings.Contains(got.stdout, "waiting for the client with all endpoints to recover")
			if Acceptable(r) != recovers || stuck == recovers || len(r.Violations) > 0 || !strings.Contains(got.stdout, "median put") {
				t.Errorf("want a report on the client, and recovery = %t:\n%s%s", recovers, got.stderr, got.stdout)
			}
			left, err := c.Client().Get(t.Context(), drill.Prefix, clientv3.WithPrefix())
			testkit.Must(t, err)
			if left.Count > 0 {
				t.Errorf("the drill has left keys: %v", left.Kvs)
			}
		})
	}
}

// A watch with a token moves only after the member has seen that its client has other endpoints.
func TestGrayFailureWithPassword(t *testing.T) {
	c := cluster.Start(t, cluster.Config{
		InMemory: true, Program: cluster.QuorumKV(t), Flags: []string{"--enable-drills", "--drills-token=" + token, "--bcrypt-cost=4"},
	})
	for _, n := range c.Nodes { // a member that has just started moves no watches
		n.AwaitMetric("etcd_network_peer_round_trip_time_seconds_count", func(pings float64) bool { return pings >= 8 })
	}
	must := func(_ any, err error) { t.Helper(); testkit.Must(t, err) }
	must(c.Client().UserAdd(t.Context(), "root", "secret"))
	must(c.Client().UserGrantRole(t.Context(), "root", "root"))
	must(c.Client().AuthEnable(t.Context()))
	dir := reportDir(t)
	got := quorumctl(t, "drill", "gray-failure", "--endpoints", strings.Join(c.Endpoints(), ","), "--drills-token", token, "--user", "root:secret",
		"--rounds", "2", "--duration", "1s", "--clients", "2", "--report", dir)
	if !Acceptable(readReport(t, dir)) {
		t.Errorf("the client has not recovered:\n%s%s", got.stderr, got.stdout)
	}
}

// A member of an older release accepts the rule that blocks bulk connections, and ignores it.
func TestGrayFailureNeedsItsFault(t *testing.T) {
	c, err := localcluster.Start(t.Context(), localcluster.Config{
		Server: cluster.QuorumKV(t).Path, Members: 3,
		SetFaults: func(context.Context, grpc.ClientConnInterface, string, fault.Rules, time.Duration) error { return nil },
	})
	testkit.Must(t, err)
	defer c.Close()
	scenario, _ := drill.Find("gray-failure")
	r, _, err := drill.Run(t.Context(), c, scenario, drill.Options{Rounds: 1, Duration: time.Second, Connector: c}, unobserved{})
	testkit.Must(t, err)
	// On a busy machine the probe can be slow without a fault. The drill then waits for an election in vain.
	notes := strings.Join(r.Notes, "\n")
	if r.Verdict != report.Missed || !strings.Contains(notes, "the fault had no effect") && !strings.Contains(notes, "to cause an election") {
		t.Errorf("verdict %s, want a miss because the fault had no effect:\n%s", r.Verdict, notes)
	}
}

type unobserved struct{}

func (unobserved) Observe(drill.Progress) {}
