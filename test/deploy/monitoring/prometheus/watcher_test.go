package prometheus

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/deploy/monitoring"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	root       = "../../../.."
	zoneMargin = "quorumkv_zone_loss_margin"
)

// begin starts a cluster in use: with writes, reads, a watch, a lease that is kept alive, and a backup.
func begin(t *testing.T) (*cluster.Cluster, *Watcher) {
	t.Helper()
	// The clock of the disk is not the test's. In memory, it is as good as still.
	c := cluster.Start(t, cluster.Config{
		InMemory: true, Flags: []string{"--metrics=extensive", "--backend-batch-interval=100ms"},
		NodeFlags: func(name string) []string { return []string{"--zone=zone-" + name} },
	})
	c.Nodes[c.Leader()].AwaitMetric(zoneMargin, func(sum float64) bool { return sum == 0 })
	w := New(t, root+"/"+monitoring.RulesFile)
	w.Watch(c.Nodes, "quorumkv-etcd", "one")
	client, ctx := c.Client(), t.Context()
	events := client.Watch(ctx, "k", clientv3.WithCreatedNotify())
	<-events
	lease, err := client.Grant(ctx, 60)
	if err != nil {
		t.Fatal(err)
	}
	alive, err := client.KeepAlive(ctx, lease.ID)
	if err != nil {
		t.Fatal(err)
	}
	<-alive
	w.Pass(interval)
	for range 8 {
		for range 5 {
			for _, n := range c.Endpoints() {
				put(t, client, n)
			}
			<-events
			if _, err := client.Get(ctx, "k"); err != nil {
				t.Fatal(err)
			}
		}
		w.Pass(interval)
	}
	// These minutes pass in less than a second. What members do by their own clock has to happen in the last one, too.
	n := c.Nodes[0]
	for _, name := range []string{"etcd_network_peer_round_trip_time_seconds_count", "etcd_disk_backend_commit_duration_seconds_count"} {
		before, _ := n.Metric(name)
		put(t, client, name)
		n.AwaitMetric(name, func(count float64) bool { return count > before })
	}
	w.Pass(interval)
	return c, w
}

func put(t *testing.T, client *clientv3.Client, v string) {
	t.Helper()
	if _, err := client.Put(t.Context(), "k", v); err != nil {
		t.Fatal(err)
	}
}

// quiet are metrics that members have only in some situations, and these situations.
var quiet = map[string]string{
	"etcd_debugging_server_alarms":       "an alarm is raised",
	"quorumkv_spares":                    "dead voters are exchanged",
	"quorumkv_tls_not_after_seconds":     "TLS",
	"quorumkv_tls_expiry_notice_seconds": "TLS",
	"quorumkv_drill_faults_active":       "drills are enabled",
}

// slow are alerts that a busy machine may give reason to.
var slow = []string{"QuorumKVSlowDisk", "QuorumKVManyElections", "QuorumKVRequestsFail"}

func firing(w *Watcher) string {
	return strings.Join(slices.DeleteFunc(w.Firing(), func(alert string) bool {
		name, _, _ := strings.Cut(alert, " ")
		return slices.Contains(slow, name)
	}), ", ")
}

// selectors returns all metrics that a query asks for, with their labels.
func selectors(t *testing.T, expr string) (found []*parser.VectorSelector) {
	t.Helper()
	parsed, err := parser.NewParser(parser.Options{}).ParseExpr(expr)
	if err != nil {
		t.Fatalf("%s: %v", expr, err)
	}
	parser.Inspect(parsed, func(n parser.Node, _ []parser.Node) error {
		if s, ok := n.(*parser.VectorSelector); ok {
			s.OriginalOffset = 0 // the cluster is not that old
			found = append(found, s)
		}
		return nil
	})
	return found
}

// TestAlerts: every alert looks at series that are there, none fires while all is well or while members are upgraded, and members
// that are killed are an alert.
func TestAlerts(t *testing.T) {
	c, w := begin(t)
	alerts, err := monitoring.Alerts(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range alerts {
		for _, s := range selectors(t, a.Expr) {
			switch found := len(w.Query(s.String())) > 0; {
			case strings.HasPrefix(a.Name, "QuorumKVBackup"): // this Prometheus scrapes no continuous backup
				if found {
					t.Errorf("%s: %s selects members", a.Name, s)
				}
			case !found && quiet[s.Name] == "":
				t.Errorf("%s: no member has %s", a.Name, s)
			}
		}
	}
	w.Pass(12 * time.Minute)
	if got := firing(w); got != "" {
		t.Errorf("while all is well: %s", got)
	}

	leader := c.Leader()
	for i := range 3 { // the leader last
		n := c.Nodes[(leader+1+i)%3]
		n.Stop()
		w.Pass(2 * time.Minute)
		n.Restart()
		w.Pass(2 * time.Minute)
		if got := firing(w); got != "" {
			t.Errorf("after %s was upgraded: %s", n.Name, got)
		}
	}

	leader = c.Leader()
	dead, other := c.Nodes[(leader+1)%3], c.Nodes[(leader+2)%3]
	dead.Kill()
	c.Nodes[leader].AwaitMetric("quorumkv_members_silent", func(n float64) bool { return n == 1 })
	w.Pass(4 * time.Minute)
	if got := firing(w); got != "" {
		t.Errorf("four minutes after a member has ended: %s", got)
	}
	w.Pass(8 * time.Minute)
	if got, want := firing(w), "QuorumKVMemberDown "+dead.Name+", QuorumKVNoVoterMayFail"; got != want {
		t.Errorf("twelve minutes after %s was killed: %s; want %s", dead.Name, got, want)
	}

	c.Nodes[leader].Kill()
	other.AwaitMetric("etcd_server_has_leader", func(has float64) bool { return has == 0 })
	w.Pass(2 * time.Minute)
	if got := firing(w); !strings.Contains(got, "QuorumKVNoLeader") {
		t.Errorf("without a majority: %s", got)
	}

	c.StartAll()
	c.AwaitHealthy()
	w.Pass(time.Minute)
	if got := firing(w); got != "" {
		t.Errorf("after all members are back: %s", got)
	}
}

// TestZoneAlert: with two of three voters in one zone, the alert fires after 30 minutes, although the leader changes in that time.
func TestZoneAlert(t *testing.T) {
	zones := map[string]string{"n1": "east", "n2": "east", "n3": "west"}
	c := cluster.Start(t, cluster.Config{InMemory: true, NodeFlags: func(name string) []string { return []string{"--zone=" + zones[name]} }})
	w := New(t, root+"/"+monitoring.RulesFile)
	w.Watch(c.Nodes, "quorumkv-etcd", "one")
	awaitMargins := func() { c.Nodes[c.Leader()].AwaitMetric(zoneMargin, func(sum float64) bool { return sum == -1 }) }
	awaitMargins()
	w.Pass(15 * time.Minute)

	old := c.Nodes[c.Leader()]
	old.Kill()
	w.Pass(time.Minute)
	c.Leader()
	old.Restart()
	awaitMargins()
	w.Pass(13 * time.Minute)
	if got := firing(w); got != "" {
		t.Errorf("after 29 minutes: %s", got)
	}
	w.Pass(2 * time.Minute)
	if got := firing(w); got != "QuorumKVZoneLossBreaksQuorum east" {
		t.Errorf("after 31 minutes: %q; want one alert, for the zone east", got)
	}
}

// TestDashboard: each query of the dashboard finds something.
func TestDashboard(t *testing.T) {
	_, w := begin(t)
	d, err := monitoring.ReadDashboard(root)
	if err != nil {
		t.Fatal(err)
	}
	// Panels that are empty while all is well, and why.
	empty := map[string]string{
		"Certificate expiry":    "no TLS",
		"Time since last scrub": "the first one takes its time",
	}
	chosen := strings.NewReplacer("$__rate_interval", "1m", "$job", "quorumkv-etcd", "$cluster", "one")
	all := strings.NewReplacer("$__rate_interval", "1m", "$job", ".*", "$cluster", ".*")
	for _, p := range d.Panels {
		for _, target := range p.Targets {
			one := w.Query(chosen.Replace(target.Expr))
			if len(one) == 0 && empty[p.Title] == "" && !strings.Contains(target.Expr, "scrub_damage") {
				t.Errorf("%s: nothing found by %s", p.Title, target.Expr)
			}
			for _, s := range one {
				if math.IsNaN(s.F) || s.F < 0 {
					t.Errorf("%s: %v is %v", p.Title, s.Metric, s.F)
				}
			}
			if n := len(w.Query(all.Replace(target.Expr))); n != len(one) {
				t.Errorf("%s: %d series for the cluster, %d for all clusters", p.Title, len(one), n)
			}
		}
	}
}
