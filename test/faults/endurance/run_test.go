package endurance

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// run plays a plan under load, and records what happens.
type run struct {
	t *testing.T
	injector
	root     *clientv3.Client
	load     []*activity
	stopLoad func()
	drill    *drill

	began   time.Time
	writes  ledger
	sampler sampler
	events  timeline
}

func startRun(ctx context.Context, t *testing.T, s *site, m mode) *run {
	r := &run{t: t, injector: injector{site: s, admin: newAdmin(t, s)}}
	r.root = r.admin.connect(t, "root")
	r.sampler = sampler{dataDir: s.volumeDir(observed), watched: resources()}
	if m == withPatroni {
		r.database = startDatabase(ctx, t, s, r.admin)
	}
	r.startLoad(ctx)
	testkit.Must(t, r.awaitHealthy(ctx))
	r.drill, r.began = startDrill(ctx, t, r.admin, s.logs), time.Now()
	return r
}

func (r *run) startLoad(ctx context.Context) {
	app := r.admin.connect(r.t, "app")
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	r.stopLoad = func() { stop(); running.Wait() }
	r.t.Cleanup(r.stopLoad)

	r.load = activities(&r.writes, r.admin.credentials(r.t, "app"), r.root)
	for _, a := range r.load {
		a.start(ctx, &running, app)
	}
	probe := activity{every: 200 * time.Millisecond, do: r.writes.probe}
	probe.start(ctx, &running, app)
	running.Go(func() { r.sampler.run(ctx) })
	if r.database != nil {
		running.Go(func() { r.database.insertRows(ctx) })
	}
}

// play stops at the first event from which the services do not recover.
func (r *run) play(ctx context.Context, plan []event) error {
	for _, e := range plan {
		first := len(r.events)
		err := r.cause(ctx, e, event{}, r.began)
		removed := time.Now()
		if err == nil {
			err = r.awaitHealthy(ctx)
		}
		for i := first; i < len(r.events); i++ {
			r.events[i].recovered = time.Now()
		}
		if err != nil {
			return fmt.Errorf("%v: %w", e, err)
		}
		r.t.Logf("%s   healthy after %.1f s", clock(time.Now()), time.Since(removed).Seconds())
		r.check("contents", r.checkContents(ctx))
		_, err = r.admin.quorumctl(ctx, "snapshot", "save", filepath.Join(r.site.dir, "snapshot.db"))
		r.check("snapshot", err)
		if time.Since(r.drill.began) > drillLength && e.kind != quiet {
			r.drill.finish(r.t)
			r.drill = startDrill(ctx, r.t, r.admin, r.site.logs)
		}
	}
	return nil
}

// cause waits for the time of an event, which counts from origin, and returns when its fault is removed.
func (r *run) cause(ctx context.Context, e, outer event, origin time.Time) error {
	if testbed.Sleep(ctx, time.Until(origin.Add(e.at))); ctx.Err() != nil {
		return ctx.Err()
	}
	began := time.Now()
	r.t.Logf("%s %v", clock(began), e)
	remove, err := r.begin(ctx, e)
	if err == nil {
		err = r.hold(ctx, e)
	}
	if remove != nil {
		err = errors.Join(err, remove())
	}
	r.events = append(r.events, occurrence{event: e, active: period{began, time.Now()}, lostQuorum: e.breaksQuorum(outer)})
	return err
}

func (r *run) hold(ctx context.Context, e event) error {
	began := time.Now()
	for _, inner := range e.during {
		if err := r.cause(ctx, inner, e, began); err != nil {
			return err
		}
	}
	testbed.Sleep(ctx, e.length-time.Since(began))
	return ctx.Err()
}
