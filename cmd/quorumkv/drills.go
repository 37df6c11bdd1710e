package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/certs/revocable"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/cli/trust"
	"github.com/quorumkv/quorumkv/internal/drill"
	"github.com/quorumkv/quorumkv/internal/drill/remote"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/server/ui"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// drillMemory is small, because the member may have a memory limit, and must not be killed while the drill has cut off another one.
const drillMemory = 40 << 20

// pageDrills are the drills that the page at /ui starts: those that `quorumctl drill` runs on a running cluster.
type pageDrills struct{}

var _ ui.Drills = pageDrills{}

// Scenarios implements ui.Drills.
func (pageDrills) Scenarios() (list []ui.Scenario) {
	for _, s := range drill.Scenarios() {
		if !s.NeedsProcesses && !s.AllEndpoints && !s.HeavyClients && !s.Zones { // a heavy client would use the memory of this member
			first := s.Expected(0)
			list = append(list, ui.Scenario{
				Name: s.Name, Title: s.Title, Short: s.Short, Does: s.Does, Rounds: s.Rounds,
				First: first.Milliseconds(), Each: (s.Expected(1) - first).Milliseconds(),
			})
		}
	}
	return list
}

// Run implements ui.Drills.
func (pageDrills) Run(ctx context.Context, o ui.Order, show func(ui.Drill)) {
	s, _ := drill.Find(o.Scenario)
	v := &drillView{show: show, now: ui.Drill{Scenario: s.Name, Title: s.Title, News: []ui.News{}}}
	if err := v.run(ctx, s, o); err != nil {
		v.now.Failure = err.Error()
	}
	v.now.Phase, v.now.Over = "", true
	show(v.now)
}

// drillView turns a drill into what the page shows of it.
type drillView struct {
	show func(ui.Drill)
	now  ui.Drill
}

func (v *drillView) run(ctx context.Context, s drill.Scenario, o ui.Order) error {
	cluster, err := reachMembers(o)
	if err != nil {
		return errors.Join(err, cluster.Close())
	}
	defer func() { _ = cluster.Close() }() // the drill is over
	seed := rand.Uint64()
	var endpoints []string
	for _, m := range cluster.Members() {
		endpoints = append(endpoints, m.Endpoint)
	}
	r, _, err := drill.Run(ctx, cluster, s, drill.Options{
		Rounds: o.Rounds, Seed: seed, Version: buildVersion(), Memory: drillMemory,
		Command: fmt.Sprintf("quorumctl drill %s --endpoints %s --rounds %d --seed %d", s.Name, shellword.Quote(strings.Join(endpoints, ",")),
			o.Rounds, seed),
	}, v)
	if err != nil {
		return err
	}
	return v.judged(r)
}

// Observe implements drill.Observer.
func (v *drillView) Observe(p drill.Progress) {
	d := &v.now
	d.Phase, d.Elapsed, d.Expected, d.Healed = p.Phase, p.Elapsed.Milliseconds(), p.Expected.Milliseconds(), p.Healed
	d.Fault = strings.TrimPrefix(strings.Join(p.Struck, ", ")+": "+p.Fault, ": ")
	d.Writes, d.PerSecond, d.Gap, d.Broken = p.Writes, p.WritesPerSecond, p.LongestGap.Milliseconds(), p.Violations > 0
	if p.Line != "" {
		d.News = append(d.News, ui.News{At: d.Elapsed, Text: p.Line})
	}
	v.show(*d)
}

// judged adds the result.
func (v *drillView) judged(r *report.Report) error {
	d := &v.now
	d.Verdict, d.Summary, d.Notes, d.Lost = string(r.Verdict), r.Summary, r.Notes, r.Figures.WritesLost
	d.LostUnknown = r.Figures.NotChecked
	d.Gap = max(d.Gap, r.Figures.LongestPause.Milliseconds())
	for _, m := range r.Marks {
		d.Marks = append(d.Marks, ui.Mark{Name: m.Name, Value: m.Value, Bound: m.Bound, Kept: m.Kept})
	}
	var page bytes.Buffer
	err := r.HTML(&page)
	d.Report = page.Bytes()
	return err
}

// reachMembers makes a client of each member. The one that runs the drill is the last: when it stops, it heals the others first.
func reachMembers(o ui.Order) (*remote.Cluster, error) {
	c := remote.New(o.Token)
	members := slices.Clone(o.Members)
	slices.SortFunc(members, func(a, b apply.Member) int { return strings.Compare(a.Name, b.Name) })
	if i := slices.IndexFunc(members, func(m apply.Member) bool { return m.ID == o.Self }); i >= 0 {
		self := members[i]
		members = append(slices.Delete(members, i, i+1), self)
	}
	for _, m := range members {
		name := cmp.Or(m.Name, strconv.FormatUint(m.ID, 16))
		if len(m.ClientURLs) == 0 {
			return c, fmt.Errorf("member %s has not been started yet, or is still copying the data; a drill needs all members", name)
		}
		i := slices.IndexFunc(m.ClientURLs, tokenRule(o).Allows)
		if i < 0 {
			return c, fmt.Errorf("member %s advertises no client URL with TLS, so the tokens are not sent to it; "+
				"run `quorumctl drill` with every member in --endpoints", name)
		}
		client, err := memberClient(m.ClientURLs[i], o)
		if err != nil {
			return c, fmt.Errorf("create a client for %s: %w", name, err)
		}
		c.Add(drill.Member{Name: name, ID: m.ID, Endpoint: m.ClientURLs[i]}, client)
	}
	return c, nil
}

// tokenRule accepts plain text only on a member without TLS, to which the user has sent the tokens in plain text too.
func tokenRule(o ui.Order) trust.Rule {
	if o.TLS == nil {
		return trust.Rule{Transport: transportOf, Weakest: trust.PlainText}
	}
	return trust.Rule{Transport: transportOf}
}

func transportOf(clientURL string) trust.Transport {
	if strings.HasPrefix(clientURL, "https:") || strings.HasPrefix(clientURL, "unixs:") {
		return trust.VerifiedTLS
	}
	return trust.PlainText
}

func memberClient(endpoint string, o ui.Order) (*clientv3.Client, error) {
	u, err := url.Parse(endpoint)
	if err != nil {
		return nil, err
	}
	cfg := clientv3.Config{
		Endpoints: []string{endpoint}, DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 2 * time.Second,
		DialOptions: []grpc.DialOption{remote.Reconnect}, Logger: zap.NewNop(), // it logs every retry
	}
	if transportOf(endpoint) != trust.PlainText {
		cfg.TLS = new(tls.Config)
		if o.TLS != nil {
			cfg.TLS = o.TLS(u.Hostname())
			cfg.DialOptions = append(cfg.DialOptions, grpc.WithTransportCredentials(revocable.Credentials(cfg.TLS, o.Revocations)))
		}
	}
	if o.Login != "" {
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithPerRPCCredentials(userToken(o.Login)))
	}
	return clientv3.New(cfg)
}

// userToken is what a user got for his password. It counts on every member.
type userToken string

func (t userToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{rpctypes.TokenFieldNameGRPC: string(t)}, nil
}

func (userToken) RequireTransportSecurity() bool { return false } // tokenRule decides
