package endurance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// levelOffTime is the length of the shortest run in whose first third the caches and the WAL fill up.
const levelOffTime = 20 * time.Minute

// sampler records the resources of the observed member.
type sampler struct {
	dataDir  string
	watched  []*resource
	failures []failure
}

func (s *sampler) run(ctx context.Context) {
	for ; ctx.Err() == nil; testbed.Sleep(ctx, 3*time.Second) {
		began := time.Now()
		if err := s.sample(); err != nil {
			s.failures = append(s.failures, failure{period{began, time.Now()}, err})
		}
	}
}

func (s *sampler) sample() error {
	metrics, scrapeErr := scrape(observed, ":2381")
	bytes, err := (&cluster.Node{Dir: s.dataDir}).DiskUsage()
	if err := errors.Join(scrapeErr, err); err != nil {
		return err
	}
	metrics[diskUsage] = float64(bytes)
	for _, r := range s.watched {
		value, ok := metrics[r.metric]
		if !ok {
			return fmt.Errorf("no metric %s", r.metric)
		}
		r.samples = append(r.samples, value/r.unit)
	}
	return nil
}

func (s *sampler) judge(t *testing.T, events timeline, mustLevelOff bool) {
	for _, f := range s.failures {
		wasDisconnected := slices.ContainsFunc(events, func(o occurrence) bool {
			disconnects := o.kind == outage || o.kind == disconnect && o.target == observed
			return disconnects && o.disturbed().overlaps(f.call)
		})
		if !wasDisconnected {
			t.Errorf("read the resources of %s from %v: %v", observed, f.call, f.err)
			return
		}
	}
	if !mustLevelOff {
		t.Logf("resources are not judged, which needs a drawn plan of at least %v", levelOffTime)
	}
	for _, r := range s.watched {
		if len(r.samples) >= 12 {
			t.Logf("%s, medians of the thirds: %.1f; of the twelfths: %.0f", r.name, r.medians(3), r.medians(12))
		}
		if mustLevelOff && r.grows() {
			t.Errorf("%s did not level off", r.name)
		}
	}
}
