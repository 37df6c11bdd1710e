package fakeserver

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// diagnostics describes a store whose names would disturb a terminal.
type diagnostics struct{ maintenance pb.MaintenanceServer }

func (diagnostics) Usage(_ context.Context, r *diagrpc.UsageRequest) (*diagrpc.UsageResponse, error) {
	named := func(name string) []byte { return []byte(string(r.Prefix) + name) }
	deleted := diagrpc.Entry{Name: named("jobs/\xff\t1"), Key: true, Size: diagrpc.Size{HistoryBytes: 9_000_000, Revisions: 900}}
	return &diagrpc.UsageResponse{
		Revision: 5000, CompactRevision: 100, Quota: 100_000_000, QuotaUsed: 42_000_512, LeaseBytes: 512,
		Total: diagrpc.Size{Keys: 3010, LiveBytes: 30_000_000, HistoryBytes: 12_000_000, Revisions: 4900},
		Entries: []diagrpc.Entry{
			{Name: named("jobs/"), Size: diagrpc.Size{Keys: 3000, LiveBytes: 29_000_000, HistoryBytes: 12_000_000, Revisions: 4890}},
			{Name: named("\x1b[2J<b>\n/"), Size: diagrpc.Size{Keys: 4, LiveBytes: 700_000, Revisions: 4}},
		},
		Omitted: 3, LargestKeys: []diagrpc.Entry{deleted}, MostRewritten: []diagrpc.Entry{deleted},
	}, nil
}

// Diagnose has a finding while an alarm is raised.
func (d diagnostics) Diagnose(ctx context.Context, _ *diagrpc.DiagnoseRequest) (*diagrpc.Report, error) {
	r := &diagrpc.Report{Findings: []diagrpc.Finding{}}
	r.Status.State, r.Status.Headline, r.Status.Meaning = uiapi.Well, "The cluster is healthy", "All 3 members are reachable."
	r.Status.Leader = &uiapi.Leader{Name: "n1"}
	names := []string{"n1", "n2", "n3"}
	for _, name := range names {
		for _, peer := range names {
			if peer != name {
				r.Status.Links = append(r.Status.Links, uiapi.Link{From: name, To: peer, State: uiapi.LinkUp})
			}
		}
		r.Status.Members = append(r.Status.Members, uiapi.Member{ID: name, Name: name, Leads: name == "n1", Votes: true, Answers: true, KeepsUp: true})
	}
	alarms, err := d.maintenance.Alarm(ctx, &pb.AlarmRequest{})
	for range alarms.GetAlarms() {
		r.Status.State, r.Status.Headline, r.Restricted = uiapi.Attention, "An alarm is active", true
		r.Findings = append(r.Findings, diagrpc.Finding{
			Severity: diagrpc.Critical, Rule: "disk-full", Member: "n1\x1b[2J", Problem: "is full.\nWARNING", Next: "Free space.", Link: "https://example.com/",
		})
	}
	return r, err
}
