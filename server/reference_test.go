package server

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/refdoc"
)

const metricsIntroduction = `# Metrics

This page lists the Prometheus metrics that a member serves at ~/metrics~. [Monitoring](../monitoring.md#prometheus) explains how to
scrape them, and [Alerts](../alerts.md) describes the alerts that use them.

Metrics that etcd also exports have etcd's names, types and labels, so some metrics whose names end in ~_total~ are not counters.
In some names and descriptions, responses are called *answers*. A metric with labels can be absent until its
first series is used, and the metrics of the key-value store are absent while a member is rebuilding its state. The standard ~go_*~,
~process_*~ and ~promhttp_*~ metrics of the Prometheus Go client are exported too, and are not listed. ~--metrics=extensive~ adds all
metrics of the Go runtime, such as ~go_sched_latencies_seconds~ and ~go_gc_heap_live_bytes~.`

// metricConditions lists the metrics that are not always exported.
var metricConditions = map[string]string{
	"quorumkv_voters_margin":               "on the leader",
	"quorumkv_links_broken":                "on the leader",
	"quorumkv_members_silent":              "on the leader",
	"quorumkv_spares":                      "on the leader, with `--exchange-dead-after`",
	"quorumkv_tls_not_after_seconds":       "with TLS",
	"quorumkv_tls_expiry_notice_seconds":   "with TLS",
	"quorumkv_drill_faults_active":         "with `--enable-drills`",
	"quorumkv_drill_faults_total":          "with `--enable-drills`",
	"grpc_server_handling_seconds":         "with `--metrics=extensive`",
	"etcd_debugging_server_alarms":         "while an alarm is active",
	"etcd_server_healthcheck":              "after the first request to `/livez` or `/readyz`",
	"etcd_server_healthchecks_total":       "after the first request to `/livez` or `/readyz`",
	"etcd_server_learner_promote_failures": "after the first rejected promotion",
	"quorumkv_disk_free_bytes":             "unless `--disk-ballast-bytes` is negative",
	"quorumkv_disk_reserve_bytes":          "unless `--disk-ballast-bytes` is negative",
	"os_fd_used":                           "on Linux",
	"os_fd_limit":                          "on Linux",
}

func TestMetricReferenceIsCurrent(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("some metrics need /proc")
	}
	registry := registryWithEveryMetric(t)
	families := gatherAll(t, registry)
	var page refdoc.Page
	page.Add(strings.ReplaceAll(metricsIntroduction, "~", "`"))
	listed := map[string]bool{}
	for _, section := range []struct{ title, names string }{
		{"QuorumKV metrics", "^quorumkv_"},
		{"etcd-compatible metrics", "^(etcd|os)_"},
		{"gRPC metrics", "^grpc_"},
	} {
		var rows [][]string
		for _, f := range families {
			if !regexp.MustCompile(section.names).MatchString(f.GetName()) {
				continue
			}
			var labels []string
			for _, label := range f.Metric[0].Label {
				labels = append(labels, refdoc.Code(label.GetName()))
			}
			listed[f.GetName()] = true
			description := refdoc.Escape(f.GetHelp())
			if condition := metricConditions[f.GetName()]; condition != "" && !strings.Contains(description, "Exported ") {
				description += " Exported " + condition + "."
			}
			if len(labels) > 0 {
				description += " Labels: " + strings.Join(labels, ", ") + "."
			}
			rows = append(rows, []string{refdoc.Code(f.GetName()), strings.ToLower(f.GetType().String()), description})
		}
		page.Add("## " + section.title)
		page.Table([]string{"Name", "Type", "Description"}, rows)
	}

	for _, f := range families {
		if !listed[f.GetName()] && !clientLibraryMetric.MatchString(f.GetName()) {
			t.Errorf("%s belongs to no section of the page", f.GetName())
		}
	}
	for name := range metricConditions {
		if !listed[name] {
			t.Errorf("metricConditions has %s, which is not exported", name)
		}
	}
	if !t.Failed() {
		page.Check(t, "../docs/reference/metrics.md")
	}
}

var clientLibraryMetric = regexp.MustCompile("^(go|process|promhttp)_")

// gatherAll waits until every registered metric has a series, because only a series tells the type of a metric.
func gatherAll(t *testing.T, registry *prometheus.Registry) []*dto.MetricFamily {
	descriptions := make(chan *prometheus.Desc)
	go func() {
		registry.Describe(descriptions)
		close(descriptions)
	}()
	var missing []string
	for d := range descriptions {
		missing = append(missing, strings.Split(d.String(), `"`)[1]) // Desc has no accessor for the name
	}
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		missing = slices.DeleteFunc(missing, func(name string) bool {
			return clientLibraryMetric.MatchString(name) ||
				slices.ContainsFunc(families, func(f *dto.MetricFamily) bool { return f.GetName() == name })
		})
		if len(missing) == 0 {
			return families
		}
		if time.Now().After(deadline) {
			t.Fatalf("%v are registered but have no series; make them appear in registryWithEveryMetric", missing)
		}
	}
}

// registryWithEveryMetric starts a leader with all optional metrics, and causes the events after which the others appear.
func registryWithEveryMetric(t *testing.T) *prometheus.Registry {
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cfg := DefaultConfig()
	cfg.DataDir, cfg.DiskBallastBytes = t.TempDir(), 1<<20
	cfg.ListenClientURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.ListenPeerURLs, cfg.PeerTLS.Auto = []url.URL{{Scheme: "https", Host: "127.0.0.1:0"}}, true
	cfg.ExtensiveMetrics, cfg.EnableDrills, cfg.ExchangeDeadAfter, cfg.Zone = true, true, time.Hour, "a"
	member, err := Start(ctx, cfg, nil)
	check(nil, err)
	t.Cleanup(func() { check(nil, member.Close()) })
	check(nil, member.WaitReady(ctx))
	client, err := member.NewClient(clientv3.Config{})
	check(nil, err)
	defer client.Close()

	check(client.Put(ctx, "key", "value"))
	probe, err := http.Get(member.ClientURLs()[0] + "/readyz")
	check(nil, err)
	probe.Body.Close()

	// A learner that never starts is a peer, and cannot be promoted.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	check(nil, err)
	t.Cleanup(func() { silent.Close() })
	learner, err := client.MemberAddAsLearner(ctx, []string{"https://" + silent.Addr().String()})
	check(nil, err)
	if _, err := client.MemberPromote(ctx, learner.Member.ID); err == nil {
		t.Fatal("a learner that has not started was promoted")
	}
	check(pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(ctx,
		&pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: learner.Member.ID, Alarm: pb.AlarmType_NOSPACE}))
	return member.server.registry
}
