package server

import (
	"regexp"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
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
