package drill

import (
	"testing"
	"time"
)

func TestExperienceDecidesTheThresholds(t *testing.T) {
	const s = time.Second
	a := &application{events: map[string]time.Duration{}, leasesLost: 1, requests: []*request{
		{value: "failed", begin: 11 * s, end: 14 * s},
		{begin: 16 * s, end: 18 * s, ok: true},
		{value: "late", begin: 17 * s, end: 18 * s, ok: true},
	}}
	if got := a.summarize(10 * s).watchDelay; got != -1 {
		t.Errorf("watch delay with a missing event = %v, want -1", got)
	}
	a.receive("late", 24*s)
	a.receive("late", 25*s)
	got := a.summarize(10 * s)
	want := experience{requests: 3, failed: 1, slow: 1, repeated: 1, leasesLost: 1, disrupted: 6 * s, medianPut: s, watchDelay: 7 * s}
	if got != want {
		t.Errorf("got %#v, want %#v", got, want)
	}
	for _, m := range grayFailure.marks(&measured{run: &run{rounds: []struck{{experience: got}}}}) {
		if m.Kept {
			t.Errorf("%s: %s meets the threshold %s", m.Name, m.Value, m.Bound)
		}
	}
}

func TestRecoveryNeedsAnUnbrokenStreak(t *testing.T) {
	for name, c := range map[string]struct {
		middle request
		want   bool
	}{
		"delivered put":     {request{begin: 2, ok: true, value: "delivered"}, true},
		"stale watch":       {request{begin: 2, ok: true, value: "missing"}, false},
		"failed or pending": {request{begin: 2}, false},
		"sent too early":    {request{begin: 1, ok: true}, false},
	} {
		a := &application{events: map[string]time.Duration{"delivered": 3}}
		for range recoveryStreak + 1 {
			a.requests = append(a.requests, &request{begin: 2, ok: true})
		}
		a.requests[recoveryStreak/2] = &c.middle
		if got := a.recovered(2); got != c.want {
			t.Errorf("%s: recovered = %t, want %t", name, got, c.want)
		}
	}
}
