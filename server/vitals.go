package server

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/pacing"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/compactor"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/vitals"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// monitor is the source of a member's vitals, which the diagnosis uses. The zero value reports no settings.
type monitor struct {
	vitals.Recorder
	pacer          pacing.Pacer
	zones          zoneDirectory
	volumes        vitals.Volumes
	links          vitals.Links
	settings       map[string]string
	autoCompaction bool
}

// newMonitor takes a valid configuration. Every user may see the settings, so they must not include a secret or a path.
func newMonitor(cfg *Config) *monitor {
	keep, _ := compactor.ParseRetention(cfg.AutoCompactionMode, cfg.AutoCompactionRetention)
	retention := keep.String()
	if keep.None() {
		retention = "0"
	}
	tokens, _, _ := strings.Cut(cfg.AuthToken, ",")
	m := &monitor{autoCompaction: !keep.None(), settings: map[string]string{
		"auth-token":                cmp.Or(tokens, "none"),
		"auto-compaction-retention": retention,
		"election-timeout":          cfg.ElectionTimeout.String(),
		"exchange-dead-after":       cfg.ExchangeDeadAfter.String(),
		"heartbeat-interval":        cfg.HeartbeatInterval.String(),
		"max-request-bytes":         fmt.Sprint(cfg.MaxRequestBytes),
		"max-txn-ops":               fmt.Sprint(cfg.MaxTxnOps),
		"quota-backend-bytes":       fmt.Sprint(max(cfg.QuotaBackendBytes, -1)),
	}}
	if list := cfg.priorities().List(); list != "" { // a single number is meant to differ between members
		m.settings["leader-priority"] = list
	}
	return m
}

// observing adds the monitor to the node's callbacks.
func (m *monitor) observing(o raftnode.Observer, drills *drills) raftnode.Observer {
	o.Elected = func() {
		if !drills.injector().Active() { // a drill causes elections on purpose
			m.Elected()
		}
	}
	metric := o.WALSync
	o.WALSync = func(took time.Duration) {
		metric(took)
		m.WALSync(took)
	}
	return o
}

// withElections returns the response to a ping.
func (m *monitor) withElections(r *peerpb.Report) *peerpb.Report {
	if r = proto.CloneOf(r); r != nil {
		r.Elections = m.Elections()
	}
	return r
}

func (a *api) vitals(s raftnode.Status) *peerpb.Vitals {
	var voters []uint64
	for _, m := range (&observed{a, a.node}).Members() {
		if !s.Learner && !m.Learner && a.surroundings.connected(m.ID) {
			voters = append(voters, m.ID)
		}
	}
	v := a.monitor.Vitals()
	a.monitor.links.Probe(v, voters, a.surroundings.pingPadded, a.surroundings.redial)
	v.ElectionsKnown = int64(len(a.monitor.Elections()))
	v.Settings, v.AutoCompaction, v.LastCompaction = a.monitor.settings, a.monitor.autoCompaction, 1000*s.LastCompaction
	if a.drills.injector().ActiveWithin(2 * vitals.InterruptionWindow) { // a drill interrupts links on purpose
		v.Interruptions = nil
	}
	if p := s.PreferredVoter; p.Member != 0 {
		v.PreferredVoter = &peerpb.PreferredVoter{Member: p.Member, Reason: p.Reason, Seconds: int64(p.For.Seconds())}
	}
	if view := a.node.View(); view != nil {
		v.HistoryBytes, v.CompactRevision = view.KV.HistoryBytes(), view.KV.CompactRevision()
		v.LeaseBytes = limits.QuotaUsed(view) - view.KV.LiveBytes()
	}
	return v
}

// chargeRead returns the cost of a read, and records an expensive range or transaction under its client.
func (a *api) chargeRead(ctx context.Context, v *mvcc.View, request any) mvcc.Cost {
	cost := costOf(v, request)
	if _, hash := request.(*pb.HashKVRequest); hash || workOf(cost) <= smallWork {
		return cost
	}
	client := vitals.Client{Address: authz.Address(ctx), User: authz.LogName(ctx)}
	r, _ := request.(*pb.RangeRequest)
	a.monitor.ExpensiveRead(client, r.GetKey(), r.GetRangeEnd(), workOf(cost))
	return cost
}
