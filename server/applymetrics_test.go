package server

import (
	"math"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// What dashboards and alerts made for etcd ask for has etcd's names and labels, and counts what a member did.
func TestMetricsOfAMember(t *testing.T) {
	cfg := anyPort(t)
	cfg.ExtensiveMetrics = true
	r := run(t, cfg)
	c := r.client(t)
	for range 3 {
		put(t, c, "k", "v")
	}
	if _, err := c.Txn(testContext(t)).Then(clientv3.OpPut("a", ""), clientv3.OpGet("a")).Commit(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Delete(testContext(t), "a"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Get(testContext(t), "k"); err != nil {
		t.Fatal(err)
	}
	_, text := get(t, r.clients[0], "/metrics")
	for _, line := range []string{
		"etcd_mvcc_put_total 4", "etcd_mvcc_delete_total 1", "etcd_mvcc_txn_total 1", "etcd_mvcc_range_total 2",
		"etcd_server_slow_apply_total ", "etcd_server_heartbeat_send_failures_total 0",
		"etcd_server_snapshot_apply_in_progress_total 0", "etcd_disk_wal_write_bytes_total ",
		"etcd_mvcc_db_open_read_transactions 0",
		`etcd_server_apply_duration_seconds_count{op="Put",success="true",version="v3"} 3`,
		`etcd_server_apply_duration_seconds_count{op="Txn",success="true",version="v3"} 1`,
		`grpc_server_handling_seconds_count{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"} 3`,
	} {
		if !strings.Contains("\n"+text, "\n"+line) {
			t.Errorf("no %q among the metrics", line)
		}
	}
	if strings.Contains(text, "\netcd_disk_wal_write_bytes_total 0\n") {
		t.Error("nothing written to the log")
	}
}

// Each of these metrics moves with what it measures.
func TestMetricsFollowActivity(t *testing.T) {
	r := run(t, anyPort(t))
	c, ctx := r.client(t), testContext(t)
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	events := c.Watch(ctx, "k", clientv3.WithRev(1))
	for range 3 {
		put(t, c, "k", "value")
		<-events
	}
	check(c.Get(ctx, "k"))
	check(c.Grant(ctx, 600))
	check(c.RoleAdd(ctx, "role"))
	check(c.Compact(ctx, 4, clientv3.WithCompactPhysical()))
	check(pb.NewMaintenanceClient(c.ActiveConnection()).Hash(ctx, &pb.HashRequest{}))
	_, text := get(t, r.clients[0], "/metrics")
	for name, value := range map[string]string{
		"etcd_debugging_auth_revision":                                                        "2",
		"etcd_debugging_lease_ttl_total_sum":                                                  "600",
		"etcd_debugging_mvcc_total_put_size_in_bytes":                                         "18",
		"etcd_debugging_mvcc_slow_watcher_total":                                              "0",
		"etcd_mvcc_hash_duration_seconds_count":                                               "1",
		`etcd_server_range_duration_seconds_count{success="true"}`:                            "1",
		"etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count":                 "1",
		"etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_count":                 `[1-9]\d*`,
		"etcd_disk_wal_write_duration_seconds_count":                                          `[1-9]\d*`,
		"etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds_count":           "[23]", // the last may not be counted yet
		"etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds_count": "[23]",
	} {
		line := regexp.MustCompile("(?m)^" + regexp.QuoteMeta(name) + " .*$").FindString(text)
		if !regexp.MustCompile(" " + value + "$").MatchString(line) {
			t.Errorf("%s: got %q, want the value %s", name, line, value)
		}
	}
}

// Each command counts with its share of its batch.
func TestApplyDurations(t *testing.T) {
	registry := prometheus.NewRegistry()
	m := newApplyMetrics(registry)
	var work apply.Work
	work.Succeeded[apply.KindPut], work.Failed[apply.KindTxn] = 3, 1
	m.observe(800*time.Millisecond, &work)
	m.observe(400*time.Microsecond, &work)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, f := range families {
		switch f.GetName() {
		case "etcd_server_slow_apply_total":
			if got := f.GetMetric()[0].GetCounter().GetValue(); got != 1 {
				t.Errorf("%v slow batches, want 1", got)
			}
		case "etcd_server_apply_duration_seconds":
			for _, series := range f.GetMetric() {
				want := map[string]uint64{"Put": 6, "Txn": 2}[series.GetLabel()[0].GetValue()]
				h := series.GetHistogram()
				if h.GetSampleCount() != want || math.Abs(h.GetSampleSum()-float64(want/2)*0.2001) > 1e-9 {
					t.Errorf("%v", series)
				}
				for _, b := range h.GetBucket() { // 0.1 ms is in the first, 200 ms behind the eleventh
					below := want / 2
					if b.GetUpperBound() > 0.2 {
						below = want
					}
					if b.GetCumulativeCount() != below {
						t.Errorf("%d up to %v, want %d", b.GetCumulativeCount(), b.GetUpperBound(), below)
					}
				}
				found++
			}
		}
	}
	if found != 2 {
		t.Errorf("%d series, want 2", found)
	}
}
