package endurance

import (
	"fmt"
	"slices"
)

// calls are the results of one activity of the clients.
type calls struct {
	succeeded int
	failures  []failure
}

type failure struct {
	call period
	err  error
}

// judgeCalls allows one failure for each event and for every hundred successes, besides the failures without a quorum.
func judgeCalls(c calls, events timeline) error {
	failures := slices.DeleteFunc(slices.Clone(c.failures), func(f failure) bool { return events.lostQuorumDuring(f.call) })
	disruptions := events.count(func(o occurrence) bool { return o.kind != quiet && o.kind != moveLeader })
	alwaysFailed := c.succeeded == 0 && len(failures) > 1
	if alwaysFailed || len(failures) > disruptions+c.succeeded/100 {
		example := failures[len(failures)/2]
		return fmt.Errorf("%d calls failed, which is more than the events explain; from %v: %w", len(failures), example.call, example.err)
	}
	return nil
}
