package endurance

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// patroniTimeout is Patroni's retry_timeout. It is twice the default, so that the members' hosts can boot within it.
	patroniTimeout = 20 * time.Second
	// toleratedPause is shorter, because Patroni begins no attempt in the last two seconds.
	toleratedPause = patroniTimeout - 2*time.Second
)

// primary identifies a run of PostgreSQL. A demotion restarts the server.
type primary struct {
	host    host
	started string
}

// row is a committed row.
type row struct {
	id string
	by primary
	at time.Time
}

func judgeRows(committed []row, storedIDs []string) error {
	stored := map[string]bool{}
	for _, id := range storedIDs {
		stored[id] = true
	}
	lost := slices.DeleteFunc(slices.Clone(committed), func(r row) bool { return stored[r.id] })
	if len(lost) > 0 {
		return fmt.Errorf("%d committed rows are lost; %s committed the first at %s", len(lost), lost[0].by.host, clock(lost[0].at))
	}
	return nil
}

// judgePrimary checks that the primary changes only in a switchover, or if the test has taken the quorum away for too long.
func judgePrimary(committed []row, writes []write, events timeline) (err error) {
	longPauses := pauses(writes, toleratedPause)
	for i := 1; i < len(committed); i++ {
		before, after := committed[i-1], committed[i]
		if before.by == after.by {
			continue
		}
		change := period{before.at, after.at}
		inSwitchover := slices.ContainsFunc(events, func(o occurrence) bool { return o.kind == switchover && o.active.contains(after.at) })
		inLongOutage := slices.ContainsFunc(longPauses, func(p period) bool {
			const demotionTime = 5 * time.Second
			return events.lostQuorumDuring(p) && change.overlaps(period{p.from, p.to.Add(demotionTime)})
		})
		if !inSwitchover && !inLongOutage {
			err = errors.Join(err, fmt.Errorf("the primary changed without a switchover or a long outage, from %v: it was %v, and became %v",
				change, before.by, after.by))
		}
	}
	return err
}
