package top

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/mattn/go-runewidth"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

func TestTopPicture(t *testing.T) {
	var p uiapi.ClusterStatus
	err := json.Unmarshal([]byte(`{"headline":"n2 does not answer","meaning":"Clients are served.","self":"n1","version":"0.5.0","etcdVersion":"3.7.4",
		"tasks":[{"who":"","what":"Start n2.","do":"Or not."}],"leader":{"name":"n1","since":1000000,"term":4},
		"members":[{"name":"n1","leads":true,"votes":true,"answers":true,"ready":true,"free":54100000000,"disk":100000000000,"file":20500000,
			"version":"1.0","ends":[{"end":1893456000000},{"end":1800000000000}]},
			{"name":"n2\u001b[31m","votes":true,"silent":1030000}],
		"reads":{"perSecond":0,"slow":0},"writes":{"perSecond":146,"slow":4.2},"events":[{"time":1000000,"text":"n1 leads\u0007"}]}`), &p)
	if err != nil {
		t.Fatal(err)
	}
	var out sheet
	writeStatus(&out, &p, &uiapi.Hour{Writes: []float64{0, 1, 50, 100}}, time.UnixMilli(1090000), 0)
	for _, want := range []string{
		"n2 does not answer. Clients are served.\n- Start n2. Or not.\n", "n1 has been the leader for 1m30s (term 4). Connected to n1 (QuorumKV 0.5.0",
		"146 writes/s (p99 4.2ms), 0 reads/s.", "54.1 GB", "20.5 MB", "until 2027-01-15", `n2\x1b[31m`, "unreachable for 1m0s",
		`n1 leads\a`, "writes/s    100    .▁▄█",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
	if strings.ContainsAny(out.String(), "\x1b\a") {
		t.Errorf("control characters are in %q", out.String())
	}
	var without sheet
	writeStatus(&without, &p, &uiapi.Hour{}, time.UnixMilli(1090000), 0)
	if !strings.HasPrefix(out.String(), without.String()) {
		t.Errorf("the last hour moves other lines:\n%s", out.String())
	}
	var fresh sheet
	p.Leader.Since = 0
	writeStatus(&fresh, &p, &uiapi.Hour{}, time.UnixMilli(1090000), 0)
	if !strings.Contains(fresh.String(), "n1 is the leader (term 4).") {
		t.Errorf("a leader since an unknown time:\n%s", fresh)
	}
	if got := display.FloatBytes(999_700); got != "1 MB" {
		t.Errorf("999,700 bytes are %s", got)
	}
}

func TestNobodyFollowsWithoutLeader(t *testing.T) {
	p := uiapi.ClusterStatus{Self: "n1", Members: []uiapi.Member{{Name: "n1", Votes: true, Answers: true, Ready: true}}}
	var out sheet
	writeStatus(&out, &p, &uiapi.Hour{}, time.Now(), 0)
	if text := out.String(); !strings.Contains(text, "waiting for a leader") || strings.Contains(text, "follower") {
		t.Errorf("without a leader:\n%s", text)
	}
}

func TestFailedRequests(t *testing.T) {
	for failed, want := range map[string]string{"0": "0 reads/s.\n", "12": "0 reads/s. 12 failed requests/s.\n"} {
		var p uiapi.ClusterStatus
		if err := json.Unmarshal([]byte(`{"reads":{},"writes":{},"failed":`+failed+`}`), &p); err != nil {
			t.Fatal(err)
		}
		var out sheet
		writeStatus(&out, &p, &uiapi.Hour{}, time.Now(), 0)
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}

func TestVersions(t *testing.T) {
	for status, want := range map[string]string{
		`{"self":"n1","version":"0.1.0","etcdVersion":"3.7.4"}`: "Connected to n1 (QuorumKV 0.1.0, etcd API 3.7.4).\n",
	} {
		var p uiapi.ClusterStatus
		if err := json.Unmarshal([]byte(status), &p); err != nil {
			t.Fatal(err)
		}
		var out sheet
		writeStatus(&out, &p, &uiapi.Hour{}, time.Now(), 0)
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}

// At 80 columns the overview shows every column of the member table, and the end of a long version.
func TestOverviewFitsScreen(t *testing.T) {
	const version = "v0.0.0-20261227091353-eebcf8d3a1b2"
	p := uiapi.ClusterStatus{
		Store: &uiapi.Store{QuotaUsed: 1_700_000_000, Quota: 2_000_000_000, Keys: 12, Revision: 345},
		Members: []uiapi.Member{
			{Name: "n1", ID: "8e9e05c52164694d", Address: "https://10.0.0.1:2379", Answers: true, Votes: true, Version: version, Fsync: 2.5},
			{Name: "n2", ID: "91bc3c398fb3c146", Address: "https://down\x1b[2J:2379", Votes: true, Silent: time.Now().UnixMilli()},
		},
	}
	for width, shown := range map[int]string{0: version, 80: "…53-eebcf8d3a1b2"} {
		var out sheet
		writeStatus(&out, &p, &uiapi.Hour{}, time.Now(), width)
		for _, want := range []string{
			`Quota used: 85% \(1.7 GB of 2 GB\), 12 keys, revision 345\.`, `n1 .*10.0.0.1:2379`, `n1 .*8e9e05c52164694d`, `n1 .*2.5ms`,
			`n2 .*down\\x1b\[2J:2379`, " " + shown,
		} {
			if !regexp.MustCompile(want).MatchString(out.String()) {
				t.Errorf("width %d: no %s in\n%s", width, want, out)
			}
		}
		for _, l := range out {
			if width > 0 && l.flow == cutOff && runewidth.StringWidth(l.text) > width {
				t.Errorf("wider than %d columns: %s", width, l.text)
			}
		}
	}
}

func TestClientsText(t *testing.T) {
	clients := &uiapi.Clients{
		Busiest: []uiapi.BusyPrefix{{Prefix: []byte("a/"), Reads: 0.0134, Writes: 14.7, BytesRead: 0.389, BytesWritten: 12.4}},
		Slow: []uiapi.SlowRequest{
			{Took: 1200, Phases: []uiapi.Phase{{Name: "wal-sync"}}, Client: "10.0.0.8:1", Method: "Put", Keys: uiapi.Range{First: []byte("\x1b[2J\xff")}},
			{Took: 400, Method: "LeaseGrant"},
		},
		Leases: &uiapi.Leases{
			Leases: []uiapi.Lease{{ID: "7", Left: 3468, Granted: 3600}},
			Queues: []uiapi.Queue{{Name: []byte("lock\xff"), Waiting: []uiapi.Waiter{{Lease: "7", Client: "10.0.0.7:4711", User: "ann\a"}, {Lease: "8"}}}},
		},
	}
	for n, wanted := range map[notation][]string{
		rounded: {
			`1.2s +wal-sync +10.0.0.8:1 +- +Put \\x1b\[2J\\xff`, `400ms +- +- +- +LeaseGrant\n`,
			`a/ +<1 +14.7 +<1 B +12 B`, `57 min of 1 h`, `HOLDER.*\nlock\\xff +ann\\a at 10.0.0.7:4711 +lease 8`,
		},
		exact: {`a/ +0.0134 +14.7 +0.389 B +12.4 B`, `3468s of 3600s`, `HELD BY.*\nlock\\xff +lease 7 \(ann\\a at 10.0.0.7:4711\) +lease 8`},
	} {
		var out sheet
		writeClients(&out, clients, n)
		for _, want := range wanted {
			if !regexp.MustCompile(want).MatchString(out.String()) {
				t.Errorf("no %s in\n%s", want, out)
			}
		}
	}
}
