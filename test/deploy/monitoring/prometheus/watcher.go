// Package prometheus runs Prometheus' engine, store and rules on members that a test started. The clock is the test's: a quarter of a
// minute passes with every scrape, so that alerts that wait for ten minutes fire within seconds.
package prometheus

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/rules"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const interval = 15 * time.Second

// Watcher is a Prometheus.
type Watcher struct {
	t       testing.TB
	now     time.Time
	db      *tsdb.DB
	engine  *promql.Engine
	groups  map[string]*rules.Group
	targets []*target
}

// target is a member. seen has its series at the last scrape: those that are gone end, and are not taken for constant.
type target struct {
	node *cluster.Node
	more map[string]string
	seen map[string]labels.Labels
}

// New returns a Prometheus with the rules of a file. Its clock starts at the time of the members, which some metrics have.
func New(t testing.TB, ruleFile string) *Watcher {
	t.Helper()
	db, err := tsdb.Open(t.TempDir(), promslog.NewNopLogger(), nil, tsdb.DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	w := &Watcher{t: t, now: time.Now(), db: db, engine: promql.NewEngine(promql.EngineOpts{MaxSamples: 10_000_000, Timeout: time.Minute})}
	t.Cleanup(func() {
		if err := errors.Join(w.engine.Close(), db.Close()); err != nil {
			t.Error(err)
		}
	})
	manager := rules.NewManager(&rules.ManagerOptions{
		QueryFunc:    rules.EngineQueryFunc(w.engine, db),
		NotifyFunc:   func(context.Context, string, ...*rules.Alert) {},
		AppendableV2: db, Queryable: db,
		Context: t.Context(), Logger: promslog.NewNopLogger(),
	})
	groups, errs := manager.LoadGroups(interval, labels.EmptyLabels(), "", nil, false, ruleFile)
	if len(errs) > 0 {
		t.Fatal(errors.Join(errs...))
	}
	w.groups = groups
	return w
}

// Watch adds the members of a cluster, with the labels that a scrape job gives them.
func (w *Watcher) Watch(nodes []*cluster.Node, job, name string) {
	for _, n := range nodes {
		w.targets = append(w.targets, &target{node: n, more: map[string]string{"job": job, "cluster": name, "instance": n.Name}})
	}
}

// Pass scrapes all members, and evaluates the rules, as often as it happens in that time.
func (w *Watcher) Pass(d time.Duration) {
	w.t.Helper()
	for ; d > 0; d -= interval {
		w.now = w.now.Add(interval)
		for _, t := range w.targets {
			if err := w.scrape(t); err != nil {
				w.t.Fatalf("scrape %s: %v", t.node.Name, err)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(w.groups)) {
			w.groups[name].Eval(w.t.Context(), w.now)
		}
	}
}

func (w *Watcher) scrape(t *target) error {
	app := w.db.AppenderV2(w.t.Context())
	at, seen := w.now.UnixMilli(), map[string]labels.Labels{}
	add := func(l labels.Labels, v float64) error {
		_, err := app.Append(0, l, 0, at, v, nil, nil, storage.AppendV2Options{})
		return err
	}
	text, up := "", 0.0
	if t.node.Running() {
		if answer, err := t.node.Get("/metrics"); err == nil {
			text, up = answer, 1
		}
	}
	if err := add(t.label(labels.FromStrings(labels.MetricName, "up")), up); err != nil {
		return err
	}
	parser, err := textparse.New([]byte(text), "text/plain; version=0.0.4", nil, textparse.ParserOptions{})
	if err != nil {
		return err
	}
	for {
		entry, err := parser.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if entry != textparse.EntrySeries {
			continue
		}
		var l labels.Labels
		parser.Labels(&l)
		l = t.label(l)
		_, _, v := parser.Series()
		if err := add(l, v); err != nil {
			return err
		}
		seen[l.String()] = l
	}
	for name, l := range t.seen {
		if _, there := seen[name]; !there {
			if err := add(l, math.Float64frombits(value.StaleNaN)); err != nil {
				return err
			}
		}
	}
	t.seen = seen
	return app.Commit()
}

func (t *target) label(l labels.Labels) labels.Labels {
	b := labels.NewBuilder(l)
	for name, v := range t.more {
		b.Set(name, v)
	}
	return b.Labels()
}

// Query returns what Prometheus answers at this time.
func (w *Watcher) Query(expr string) promql.Vector {
	w.t.Helper()
	q, err := w.engine.NewInstantQuery(w.t.Context(), w.db, nil, expr, w.now)
	if err != nil {
		w.t.Fatalf("%s: %v", expr, err)
	}
	defer q.Close()
	vector, err := q.Exec(w.t.Context()).Vector()
	if err != nil {
		w.t.Fatalf("%s: %v", expr, err)
	}
	return slices.Clone(vector)
}

// Firing returns the alerts that fire, each as its name and the member or zone that it is about, if there is one.
func (w *Watcher) Firing() (alerts []string) {
	for _, g := range w.groups {
		for _, r := range g.AlertingRules() {
			if err := r.LastError(); err != nil {
				w.t.Errorf("%s: %v", r.Name(), err)
			}
			for _, a := range r.ActiveAlerts() {
				if a.State != rules.StateFiring {
					continue
				}
				name := r.Name()
				if subject := cmp.Or(a.Labels.Get("instance"), a.Labels.Get("zone")); subject != "" {
					name += " " + subject
				}
				alerts = append(alerts, name)
				w.t.Logf("%s: %s", name, a.Annotations.Get("description"))
			}
		}
	}
	slices.Sort(alerts)
	return alerts
}
