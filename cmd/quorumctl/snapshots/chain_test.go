package snapshots

import (
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup"
)

func TestTimeFormats(t *testing.T) {
	minute := time.Date(2026, 12, 8, 10, 36, 0, 0, time.UTC)
	second := minute.Add(34 * time.Second)
	exact := second.Add(123 * time.Millisecond)
	for text, want := range map[string]time.Time{
		backup.Moment(exact):                  exact,
		"2026-12-08 10:36":                    minute,
		"2026-12-08T11:36+01:00":              minute,
		"2026-12-08 10:36:34":                 second,
		"2026-12-08T10:36:34":                 second,
		"2026-12-08T10:36:34.123Z":            exact,
		"2026-12-08 10:36:34+00:00":           second,
		"2026-12-08T05:36:34-0500":            second,
		"2026-12-08 12:36:34 +0200":           second,
		"2026-12-08 11:36:34.123+01":          exact,
		"2026-12-08T10:36:34,123000000+00:00": exact,
		"Tue Dec  8 10:36:34 UTC 2026":        second,
		"Tue, 08 Dec 2026 11:36:34 +0100":     second,
		"2026-12-08 10:36:34 CET":             {}, // Go would take an unknown abbreviation for UTC
		"Tue Dec  8 10:36:34 CET 2026":        {},
		"2026-12-08":                          {},
	} {
		if l, err := (&restoreFlags{time: text}).limits(); !l.Time.Equal(want) || (err != nil) != want.IsZero() {
			t.Errorf("%s: %v, %v; want %v", text, l.Time, err, want)
		}
	}
}
