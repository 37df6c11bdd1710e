package top

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

func TestTopPicture(t *testing.T) {
	var p uiapi.ClusterStatus
	err := json.Unmarshal([]byte(`{"headline":"n2 does not answer","meaning":"Clients are served.","self":"n1",
		"tasks":[{"who":"","what":"Start n2.","do":"Or not."}],"leader":{"name":"n1","since":1000000,"term":4},
		"members":[{"name":"n1","leads":true,"votes":true,"answers":true,"ready":true,"free":54100000000,"disk":100000000000,"file":20500000,
			"version":"1.0","ends":[{"end":1893456000000},{"end":1800000000000}]},
			{"name":"n2\u001b[31m","votes":true,"silent":1030000}],
		"reads":{"perSecond":0,"slow":0},"writes":{"perSecond":146,"slow":4.2},"events":[{"time":1000000,"text":"n1 leads\u0007"}]}`), &p)
	if err != nil {
		t.Fatal(err)
	}
	var out sheet
	writeStatus(&out, &p, &uiapi.Hour{Writes: []float64{0, 1, 50, 100}}, time.UnixMilli(1090000))
	for _, want := range []string{
		"n2 does not answer. Clients are served.\n- Start n2. Or not.\n", "n1 has been the leader for 1m30s (term 4). Connected to n1.",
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
	writeStatus(&without, &p, &uiapi.Hour{}, time.UnixMilli(1090000))
	if !strings.HasPrefix(out.String(), without.String()) {
		t.Errorf("the last hour moves other lines:\n%s", out.String())
	}
	var fresh sheet
	p.Leader.Since = 0
	writeStatus(&fresh, &p, &uiapi.Hour{}, time.UnixMilli(1090000))
	if !strings.Contains(fresh.String(), "n1 is the leader (term 4).") {
		t.Errorf("a leader since an unknown time:\n%s", fresh)
	}
	if got := inBytes(999_700); got != "1 MB" {
		t.Errorf("999,700 bytes are %s", got)
	}
}

func TestNobodyFollowsWithoutLeader(t *testing.T) {
	p := uiapi.ClusterStatus{Self: "n1", Members: []uiapi.Member{{Name: "n1", Votes: true, Answers: true, Ready: true}}}
	var out sheet
	writeStatus(&out, &p, &uiapi.Hour{}, time.Now())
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
		writeStatus(&out, &p, &uiapi.Hour{}, time.Now())
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}

func TestVersions(t *testing.T) {
	for status, want := range map[string]string{
		`{"self":"n1","version":"0.1.0","etcdVersion":"3.7.4"}`: "Connected to n1 (QuorumKV 0.1.0, etcd API 3.7.4).\n",
		`{"self":"n1"}`: "Connected to n1.\n", // an older member
	} {
		var p uiapi.ClusterStatus
		if err := json.Unmarshal([]byte(status), &p); err != nil {
			t.Fatal(err)
		}
		var out sheet
		writeStatus(&out, &p, &uiapi.Hour{}, time.Now())
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}
