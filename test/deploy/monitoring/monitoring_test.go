package monitoring

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const root = "../../.."

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(root + "/" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func alerts(t *testing.T) []Alert {
	t.Helper()
	all, err := Alerts(root)
	if err != nil || len(all) == 0 {
		t.Fatalf("%d alerts, %v", len(all), err)
	}
	return all
}

// TestAlerts: each alert describes the problem and links to its remedy. The suite alerts tests the rules with promtool.
func TestAlerts(t *testing.T) {
	const page = "https://github.com/quorumkv/quorumkv/blob/main/docs/alerts.md#"
	anchors, tests := Anchors(read(t, "docs/alerts.md")), read(t, "deploy/prometheus/quorumkv.test.yml")
	for _, a := range alerts(t) {
		if s := a.Labels["severity"]; s != "critical" && s != "warning" {
			t.Errorf("%s has severity %q", a.Name, s)
		}
		if a.Annotations["summary"] == "" || a.Annotations["description"] == "" {
			t.Errorf("%s does not say what is wrong", a.Name)
		}
		anchor := strings.ToLower(a.Name)
		if !anchors[anchor] {
			t.Errorf("%s has no section in docs/alerts.md", a.Name)
		}
		if got := a.Annotations["runbook_url"]; got != page+anchor {
			t.Errorf("%s has runbook_url %s, want %s", a.Name, got, page+anchor)
		}
		if !strings.Contains(tests, `{alertname="`+a.Name+`"`) {
			t.Errorf("%s has no test in which it fires", a.Name)
		}
	}
}

// sometimes are metrics that a member has only in some situations.
var sometimes = map[string]string{
	"etcd_debugging_server_alarms":                     "while an alarm is raised",
	"etcd_network_peer_round_trip_time_seconds_bucket": "beside other members",
	"quorumkv_spares":                                  "with --exchange-dead-after",
	"quorumkv_tls_not_after_seconds":                   "with TLS",
	"quorumkv_tls_expiry_notice_seconds":               "with TLS",
	"quorumkv_drill_faults_active":                     "with --enable-drills",
}

var metric = regexp.MustCompile(`\b(?:quorumkv|etcd|grpc_server|process|go|os)_[a-z_]+\b`)

// backupMetricsFile declares the metrics of quorumctl backup run.
const backupMetricsFile = "cmd/quorumctl/backups/metrics.go"

// TestMetricsExist: the alerts and the dashboard use only metrics of the members or of the continuous backup. `make suite NAME=alerts` checks with
// Prometheus that each query finds something.
func TestMetricsExist(t *testing.T) {
	n := cluster.Start(t, cluster.Config{Nodes: 1, InMemory: true, Flags: []string{"--zone=east"}}).Nodes[0]
	n.AwaitMetric("quorumkv_zone_loss_margin", func(float64) bool { return true })
	n.AwaitMetric("quorumkv_disk_free_bytes", func(free float64) bool { return free > 0 }) // it is there after the first look
	text, err := n.Get("/metrics")
	if err != nil {
		t.Fatal(err)
	}
	var queries []string
	for _, a := range alerts(t) {
		queries = append(queries, a.Expr)
	}
	d, err := ReadDashboard(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range d.Panels {
		for _, target := range p.Targets {
			queries = append(queries, target.Expr)
		}
	}
	for _, query := range queries {
		for _, name := range metric.FindAllString(query, -1) {
			if strings.HasPrefix(name, "quorumkv_backup_") {
				if !strings.Contains(read(t, backupMetricsFile), `"`+name+`"`) {
					t.Errorf("%s does not declare the metric %s; asked for by %s", backupMetricsFile, name, query)
				}
			} else if sometimes[name] == "" && !strings.Contains(text, "\n"+name+" ") && !strings.Contains(text, "\n"+name+"{") {
				t.Errorf("members have no metric %s; asked for by %s", name, query)
			}
		}
	}
}

// TestDashboard: what Grafana asks of a file that it imports.
func TestDashboard(t *testing.T) {
	d, err := ReadDashboard(root)
	if err != nil {
		t.Fatal(err)
	}
	if d.Title == "" || d.UID == "" {
		t.Errorf("title %q, uid %q", d.Title, d.UID)
	}
	const source = "${datasource}"
	var variables []string
	for _, v := range d.Templating.List {
		variables = append(variables, v.Name)
		if v.Type == "query" && v.Datasource.UID != source {
			t.Errorf("variable %s asks %q", v.Name, v.Datasource.UID)
		}
	}
	if got := strings.Join(variables, " "); got != "datasource job cluster" {
		t.Errorf("variables %s", got)
	}
	ids, taken := map[int]string{}, map[[2]int]string{}
	for _, p := range d.Panels {
		if other := ids[p.ID]; other != "" || p.ID == 0 || p.Title == "" {
			t.Errorf("panel %q has id %d, as has %q", p.Title, p.ID, other)
		}
		ids[p.ID] = p.Title
		for x := p.Place.X; x < p.Place.X+p.Place.W; x++ {
			for y := p.Place.Y; y < p.Place.Y+p.Place.H; y++ {
				if other := taken[[2]int{x, y}]; other != "" || x >= 24 {
					t.Fatalf("panel %q does not fit beside %q at %d, %d", p.Title, other, x, y)
				}
				taken[[2]int{x, y}] = p.Title
			}
		}
		if p.Type == "row" {
			continue
		}
		refs := map[string]bool{}
		for _, target := range p.Targets {
			if target.Expr == "" || refs[target.RefID] || target.RefID == "" {
				t.Errorf("panel %q: query %q is %q", p.Title, target.RefID, target.Expr)
			}
			refs[target.RefID] = true
		}
		if len(refs) == 0 || p.Datasource.UID != source {
			t.Errorf("panel %q has %d queries for %q", p.Title, len(refs), p.Datasource.UID)
		}
	}
}

// TestDashboardShowsThePresent: with a range query, a stat panel keeps the last value of a member that has died since.
func TestDashboardShowsThePresent(t *testing.T) {
	d, err := ReadDashboard(root)
	if err != nil {
		t.Fatal(err)
	}
	stats := 0
	for _, p := range d.Panels {
		if p.Type != "stat" {
			continue
		}
		stats++
		for _, target := range p.Targets {
			if !target.Instant || target.Range || strings.Contains(target.Expr, "vector(") {
				t.Errorf("panel %q can show a value although no member reports one: %+v", p.Title, target)
			}
		}
		red := false
		for _, m := range p.FieldConfig.Defaults.Mappings {
			red = red || m.Options.Match == "null" && m.Options.Result.Color == "red" && m.Options.Result.Text != ""
		}
		if !red {
			t.Errorf("panel %q has no red text for a missing value", p.Title)
		}
	}
	if stats == 0 {
		t.Error("the dashboard has no stat panels")
	}
}

// TestDashboardSelectsOwnJobs: "All" must stand for the listed jobs. A wildcard would include every job of the Prometheus server.
func TestDashboardSelectsOwnJobs(t *testing.T) {
	d, err := ReadDashboard(root)
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(d.Templating.List, func(v Variable) bool { return v.Name == "job" })
	if i < 0 {
		t.Fatal("the dashboard has no variable job")
	}
	if job := d.Templating.List[i]; job.AllValue != "" || !strings.Contains(job.Definition, "quorumkv_") {
		t.Errorf("job: %+v", job)
	}
}
