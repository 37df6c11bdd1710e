package endurance

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// backupLag is how much of the newest data a restore may lack without naming a gap.
const backupLag = 3 * time.Second

// version identifies the value of a key.
type version struct {
	checksum uint32
	revision int64
}

// write is a put. Its revision is 0 unless it was acknowledged.
type write struct {
	key string
	version
	call period
}

func (w write) acknowledged() bool { return w.revision != 0 }

// contents are the keys of a store.
type contents map[string]version

// judgeContents checks that the contents match one revision, which was the current one at some time in the period.
func judgeContents(got contents, writes []write, when period) error {
	var revision int64
	for _, v := range got {
		revision = max(revision, v.revision)
	}
	explained := map[string]bool{}
	for _, w := range writes {
		stored := got[w.key]
		isDue := w.revision <= revision || w.call.to.Before(when.from)
		if w.acknowledged() && isDue && stored.revision < w.revision {
			return fmt.Errorf("%s lacks the write of revision %d, which was acknowledged at %s", w.key, w.revision, clock(w.call.to))
		}
		mayBeStored := stored == w.version || !w.acknowledged() && stored.checksum == w.checksum
		if mayBeStored && !w.call.from.After(when.to) {
			explained[w.key] = true
		}
	}
	for key, v := range got {
		if !explained[key] {
			return fmt.Errorf("%s has a value at revision %d that no client had written by %s", key, v.revision, clock(when.to))
		}
	}
	return nil
}

// restored is the result of a point-in-time restore.
type restored struct {
	at       time.Time
	contents contents
	warnings []string
}

func (r restored) warns(text string) bool {
	return slices.ContainsFunc(r.warnings, func(warning string) bool { return strings.Contains(warning, text) })
}

// judgeRestore accepts the state of another time only with the matching warning.
func judgeRestore(r restored, writes []write) error {
	when := period{r.at.Add(-backupLag), r.at}
	if r.warns("a gap") {
		when.from = time.Time{}
	}
	if r.warns("which is after --time") { // the chain began in that second
		when.to = r.at.Add(backupLag)
	}
	return judgeContents(r.contents, writes, when)
}

// pauses returns the periods of at least that length in which no write was acknowledged.
func pauses(writes []write, least time.Duration) (found []period) {
	var times []time.Time
	for _, w := range writes {
		if w.acknowledged() {
			times = append(times, w.call.to)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	for i := 1; i < len(times); i++ {
		if p := (period{times[i-1], times[i]}); p.length() >= least {
			found = append(found, p)
		}
	}
	return found
}
