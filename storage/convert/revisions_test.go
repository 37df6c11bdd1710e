package convert

import (
	"errors"
	"math"
	"testing"
	"time"
)

func TestRevisions(t *testing.T) {
	now := time.UnixMicro(1_800_000_000_000_000) // January 2027
	const byClock = 6_431_040_000_000
	for _, tc := range []struct {
		r            Revisions
		newest, want int64
		guessed      bool
	}{
		{Revisions{Now: now}, 1, byClock, false},
		{Revisions{Now: now}, byClock - 1, byClock, false},
		{Revisions{Now: now}, byClock, byClock + leap, true},
		{Revisions{Now: now, Issued: byClock + 5}, 1, byClock + 5 + leap, true},
		{Revisions{Now: time.Unix(1, 0)}, 10, 10 + leap + 100_000, true}, // a machine without a battery
		{Revisions{Now: time.Unix(4_000_000_000, 0)}, 10, 10 + leap, true},

		// Clusters that an earlier build restored.
		{Revisions{Now: now}, 1_700_000_000_000_000, 1_800_000_000_000_000, false},
		{Revisions{Now: now, Issued: 1_700_000_000_000_000}, 10, 1_800_000_000_000_000, false},
		{Revisions{Now: now}, 1_800_000_000_000_000, 1_800_001_000_000_000, true},
		{Revisions{Now: now}, 1_900_000_000_000_000, 1_900_001_000_000_000, true},

		{Revisions{Now: now, Bump: 5}, 10, 15, false},
		{Revisions{Now: now, Exact: true}, 10, 10, false},
		{Revisions{Now: now, Bump: math.MaxInt64}, 10, 0, false},
		{Revisions{Now: now, Bump: -1}, 10, 0, false}, // above 2^63 on the command line
		{Revisions{Now: now}, math.MaxInt64 - 1, 0, true},
	} {
		got, err := tc.r.after(tc.newest)
		if got != tc.want || (tc.want == 0) != errors.Is(err, ErrTooHigh) || tc.r.guesses(tc.newest) != tc.guessed {
			t.Errorf("%+v after %d: %d, %v, guessed %t; want %d", tc.r, tc.newest, got, err, tc.r.guesses(tc.newest), tc.want)
		}
	}
}

// TestRestoreTwice restores a file, writes faster than any benchmark, and restores the same file or a new one.
func TestRestoreTwice(t *testing.T) {
	const perSecond = 90_000
	for _, year := range []int{1970, 2024, 2026, 2040, 2053, 2100} {
		for _, newest := range []int64{1, 5_000_000_000, 95e12, 1_790_000_000_000_000} {
			for _, pause := range []time.Duration{time.Second, time.Hour} {
				now := time.Date(year, 6, 1, 0, 0, 0, 0, time.UTC)
				first, err := Revisions{Now: now}.after(newest)
				if err != nil || first <= newest {
					t.Fatalf("%d after %d: %d, %v", year, newest, first, err)
				}
				issued := first + int64(pause.Seconds())*perSecond
				for _, file := range []int64{newest, issued} {
					second, err := Revisions{Now: now.Add(pause)}.after(file)
					if err != nil || second <= issued || newest <= MaxExactRevision && second > MaxExactRevision {
						t.Errorf("%d: %d was restored at %d, and %d after %v at %d, %v", year, newest, first, file, pause, second, err)
					}
				}
			}
		}
	}
}
