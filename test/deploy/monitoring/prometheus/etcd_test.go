package prometheus

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
)

// etcdAsks are the series that etcd's own alerts and dashboards read, in etcd's repository below contrib/mixin: names, the labels that they
// choose by, and those that they group by or show.
var etcdAsks = []struct {
	metric, choose string
	show           string
}{
	{"up", "", "instance"},
	{"etcd_server_has_leader", "", "instance"},
	{"etcd_server_leader_changes_seen_total", "", "instance"},
	{"etcd_server_proposals_failed_total", "", "instance"},
	{"etcd_server_proposals_pending", "", "instance"},
	{"etcd_server_proposals_committed_total", "", "instance"},
	{"etcd_server_proposals_applied_total", "", "instance"},
	{"etcd_server_quota_backend_bytes", "", "instance"},
	{"etcd_mvcc_db_total_size_in_bytes", "", "instance"},
	{"etcd_mvcc_db_total_size_in_use_in_bytes", "", "instance"},
	{"process_resident_memory_bytes", "", "instance"},
	{"etcd_network_client_grpc_received_bytes_total", "", "instance"},
	{"etcd_network_client_grpc_sent_bytes_total", "", "instance"},
	{"etcd_network_peer_received_bytes_total", "", "instance"},
	{"etcd_network_peer_sent_bytes_total", "", "instance"},
	{"etcd_network_peer_sent_failures_total", "", "instance, To"},
	{"grpc_server_started_total", `grpc_type="unary"`, "instance"},
	{"grpc_server_started_total", `grpc_service="etcdserverpb.Watch", grpc_type="bidi_stream"`, "instance"},
	{"grpc_server_started_total", `grpc_service="etcdserverpb.Lease", grpc_type="bidi_stream"`, "instance"},
	{"grpc_server_handled_total", `grpc_type="unary", grpc_code="Unavailable"`, "instance, grpc_service, grpc_method"},
	{"grpc_server_handled_total", `grpc_service="etcdserverpb.Watch", grpc_type="bidi_stream"`, "instance"},
	{"grpc_server_handled_total", `grpc_service="etcdserverpb.Lease", grpc_type="bidi_stream"`, "instance"},
}

// etcdMeasures are the histograms among them: each has to have measured something.
var etcdMeasures = []struct{ metric, choose, show string }{
	{"etcd_disk_wal_fsync_duration_seconds", "", "instance"},
	{"etcd_disk_backend_commit_duration_seconds", "", "instance"},
	{"etcd_network_peer_round_trip_time_seconds", "", "instance, To"},
	{"grpc_server_handling_seconds", `grpc_type="unary", grpc_method="Put"`, "grpc_method"},
}

// TestEtcd: etcd's own alerts and dashboard find in QuorumKV what they look for, on every member, and it means the same.
func TestEtcd(t *testing.T) {
	c, w := begin(t)
	for _, a := range etcdAsks {
		found := w.Query(fmt.Sprintf(`sum by (%s) (%s{job=~".*etcd.*", cluster="one", %s})`, a.show, a.metric, a.choose))
		if len(found) < 3 {
			t.Errorf("%s{%s}: on %d members", a.metric, a.choose, len(found))
		}
		for _, s := range found {
			if labels := strings.Split(a.show, ", "); s.Metric.Len() != len(labels) {
				t.Errorf("%s{%s} lacks labels: it has %v, not all of %v", a.metric, a.choose, s.Metric, labels)
			}
		}
	}
	for _, a := range etcdMeasures {
		found := w.Query(fmt.Sprintf(`histogram_quantile(0.99, sum by (le, %s) (rate(%s_bucket{job=~".*etcd.*", cluster="one", %s}[2m])))`,
			a.show, a.metric, a.choose))
		measured := 0
		for _, s := range found {
			if s.F > 0 && !math.IsInf(s.F, 0) {
				measured++
			}
		}
		if measured == 0 {
			t.Errorf("%s has measured nothing: %v", a.metric, found)
		}
	}

	number := func(expr string) float64 {
		t.Helper()
		found := w.Query(expr)
		if len(found) != 1 {
			t.Fatalf("%s: %v", expr, found)
		}
		return found[0].F
	}
	open := func(service string) float64 {
		t.Helper()
		of := fmt.Sprintf(`{grpc_service="etcdserverpb.%s", grpc_type="bidi_stream"}`, service)
		return number("sum(grpc_server_started_total" + of + ") - sum(grpc_server_handled_total" + of + ")")
	}
	if watches, leases := open("Watch"), open("Lease"); watches != 1 || leases != 1 {
		t.Errorf("%v watch streams and %v lease streams are open; want 1 and 1", watches, leases)
	}
	if n := number("sum(etcd_server_has_leader)"); n != 3 {
		t.Errorf("%v members have a leader", n)
	}

	// A member that is gone shows at the others, where Prometheus does not watch it.
	leader := c.Leader()
	id := w.Query(fmt.Sprintf(`etcd_server_id{instance=%q}`, c.Nodes[(leader+1)%3].Name))[0].Metric.Get("server_id")
	failures := fmt.Sprintf(`sum(rate(etcd_network_peer_sent_failures_total{To=%q}[2m]))`, id)
	if got := number(failures); got != 0 {
		t.Errorf("%v messages a second to a member that runs fail", got)
	}
	c.Nodes[(leader+1)%3].Kill()
	c.Nodes[leader].AwaitMetric("quorumkv_members_silent", func(n float64) bool { return n == 1 })
	w.Pass(time.Minute)
	if got := number(failures); got <= 0.01 {
		t.Errorf("%v messages a second to a dead member fail; etcd's alert wants more than 0.01", got)
	}
}
