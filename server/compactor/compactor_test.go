package compactor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestParseRetention(t *testing.T) {
	for _, c := range []struct {
		mode, text string
		want       Retention
		bad        bool
	}{
		{mode: ModePeriodic, text: "0"},
		{mode: ModePeriodic, text: "0s"},
		{mode: ModePeriodic, text: "1", want: Retention{Period: time.Hour}},
		{mode: ModePeriodic, text: "30m", want: Retention{Period: 30 * time.Minute}},
		{mode: ModePeriodic, text: "1h30m", want: Retention{Period: 90 * time.Minute}},
		{mode: ModePeriodic, text: "-1", bad: true},
		{mode: ModePeriodic, text: "-5m", bad: true},
		{mode: ModePeriodic, text: "1d", bad: true},
		{mode: ModePeriodic, text: "1.5", bad: true},
		{mode: ModePeriodic, text: "", bad: true},
		{mode: ModePeriodic, text: "9223372036854775807", bad: true},
		{mode: ModeRevision, text: "0"},
		{mode: ModeRevision, text: "0h"},
		{mode: ModeRevision, text: "1000", want: Retention{Revisions: 1000}},
		{mode: ModeRevision, text: "30m", bad: true},
		{mode: ModeRevision, text: "-1000", bad: true},
	} {
		got, err := ParseRetention(c.mode, c.text)
		if got != c.want || (err != nil) != c.bad {
			t.Errorf("%s %q: %+v, %v", c.mode, c.text, got, err)
		}
	}
}

// fakeMember writes a revision every minute.
type fakeMember struct {
	start time.Time

	mu     sync.Mutex // guards what follows
	leads  bool
	broken error
	log    []string
}

// change lets a test set what the compactor reads.
func (m *fakeMember) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *fakeMember) Leads() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.leads
}

func (m *fakeMember) Revision() int64 { return 1 + int64(time.Since(m.start)/time.Minute) }

func (m *fakeMember) Compact(_ context.Context, revision int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.log = append(m.log, fmt.Sprintf("%v: %d", time.Since(m.start), revision))
	return m.broken
}

// run lets a compactor work on a member, while steps change it.
func run(t *testing.T, keep Retention, steps func(*fakeMember)) []string {
	var log []string
	synctest.Test(t, func(t *testing.T) {
		m := &fakeMember{start: time.Now(), leads: true}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); New(m, keep, hclog.NewNullLogger()).Run(ctx) }()
		steps(m)
		cancel()
		<-done
		log = m.log
	})
	return log
}

// pass lets time go by, and stops between two samples.
func pass(d time.Duration) {
	time.Sleep(d + time.Second)
	synctest.Wait()
}

func TestByTime(t *testing.T) {
	got := run(t, Retention{Period: time.Hour}, func(*fakeMember) { pass(3 * time.Hour) })
	want := []string{"1h0m0s: 1", "2h0m0s: 55", "3h0m0s: 115"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %s\nwant %s", strings.Join(got, ", "), strings.Join(want, ", "))
	}
}

func TestByRevisions(t *testing.T) {
	got := run(t, Retention{Revisions: 10}, func(*fakeMember) { pass(20 * time.Minute) })
	want := []string{"10m0s: 1", "15m0s: 6", "20m0s: 11"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %s\nwant %s", strings.Join(got, ", "), strings.Join(want, ", "))
	}
}

// A follower knows how old revisions are, so that it compacts at once when it comes to lead.
func TestNewLeader(t *testing.T) {
	got := run(t, Retention{Period: time.Hour}, func(m *fakeMember) {
		m.change(func() { m.leads = false })
		pass(90 * time.Minute)
		m.change(func() { m.leads = true })
		pass(6 * time.Minute)
	})
	if want := []string{"1h36m0s: 31"}; !slices.Equal(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestFailedCompactionIsRepeated(t *testing.T) {
	got := run(t, Retention{Period: time.Hour}, func(m *fakeMember) {
		m.change(func() { m.broken = errors.New("no leader") })
		pass(66 * time.Minute)
		m.change(func() { m.broken = nil })
		pass(12 * time.Minute)
	})
	if want := []string{"1h0m0s: 1", "1h6m0s: 1", "1h12m0s: 7"}; !slices.Equal(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestKeepEverything(t *testing.T) {
	if got := run(t, Retention{}, func(*fakeMember) { pass(24 * time.Hour) }); len(got) > 0 {
		t.Errorf("compacted %s", got)
	}
}

// TestNothingYoungGoes lets ticks come late at random, as on a machine that is busy or was asleep, and expects that no revision is
// compacted that was the newest less than a period ago.
func TestNothingYoungGoes(t *testing.T) {
	rng := testkit.Rand(t)
	compactions := 0
	for range 200 {
		period := time.Duration(1 + rng.Int64N(int64(30*time.Hour)))
		if rng.IntN(4) == 0 {
			period = time.Duration(1 + rng.Int64N(int64(2*time.Second)))
		}
		schedule := newSchedule(Retention{Period: period})
		newest := map[time.Duration]int64{0: 1}
		schedule.tick(0, 1)
		revision, now := int64(1), time.Duration(0)
		for range 500 {
			now += schedule.interval()
			if rng.IntN(5) == 0 {
				now += time.Duration(rng.Int64N(int64(3 * schedule.interval())))
			}
			revision += rng.Int64N(3)
			newest[now] = revision
			at := schedule.tick(now, revision)
			if at == 0 {
				continue
			}
			aged := int64(0)
			for when, r := range newest {
				if when <= now-period {
					aged = max(aged, r)
				}
			}
			if at > aged {
				t.Fatalf("period %v: compaction at %d after %v, and only %d was old enough", period, at, now, aged)
			}
			if rng.IntN(3) > 0 {
				compactions++
				schedule.compacted(now, at)
			}
		}
	}
	if compactions < 200 {
		t.Errorf("only %d compactions", compactions)
	}
}
