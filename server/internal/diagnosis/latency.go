package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	minSyncSamples = 10
	// A disk is slow above slowSync, or above outlierSync if another member's disk is outlierFactor times as fast with the same writes.
	slowSync      = 100 * time.Millisecond
	outlierSync   = 20 * time.Millisecond
	outlierFactor = 5
	// A disk with a good median is slow if a tenth of many syncs take as long as slowSyncTail.
	minTailSamples = 100
	slowSyncTail   = 250 * time.Millisecond

	minPingSamples = 5
	// A link is slow if a round trip takes longer than both slowRoundTrip and the heartbeat interval.
	slowRoundTrip = 100 * time.Millisecond
)

// median is 0 if there are too few samples.
func median(l *peerpb.Latency, minSamples int64) time.Duration {
	if l.GetSamples() < minSamples {
		return 0
	}
	return time.Duration(l.GetMedianNs())
}

func slowDisks(c *Cluster) (found []finding) {
	sync := func(m Member) time.Duration { return median(m.vitals().GetWalSync(), minSyncSamples) }
	measured := slices.DeleteFunc(slices.Clone(c.Members), func(m Member) bool { return sync(m) == 0 })
	slices.SortStableFunc(measured, func(a, b Member) int { return cmp.Compare(sync(b), sync(a)) })
	for _, m := range measured {
		fastest, l := measured[len(measured)-1], m.vitals().GetWalSync()
		problem := "has a slow disk: the median WAL sync takes " + display.Milliseconds(sync(m))
		switch tail := time.Duration(l.GetP90Ns()); {
		case sync(m) >= outlierSync && sync(m) >= outlierFactor*sync(fastest):
			problem += fmt.Sprintf(", compared with %s on %s", display.Milliseconds(sync(fastest)), fastest.Name)
		case sync(m) >= slowSync:
		case l.GetSamples() >= minTailSamples && tail >= slowSyncTail:
			problem += ", and one in ten takes " + display.Milliseconds(tail) + " or more"
		default:
			continue
		}
		next := "Stop other workloads on that disk, or move the WAL to a faster one."
		if m.Leads && sync(m) >= outlierFactor*sync(fastest) && c.canTakeOver(fastest) {
			next += moveLeader(fastest)
			if m.Account.GetLeaderPriority() > fastest.Account.GetLeaderPriority() && fastest.Priority != nil {
				next += " Also lower its --leader-priority, or leadership returns after ten minutes."
			}
		}
		found = append(found, newFinding(false, "slow-disk", m.Name, problem+".", next))
	}
	return found
}

func slowLinks(c *Cluster) (found []finding) {
	// Both members measure a link. If only one sees a delay, that member is short of CPU.
	roundTrip := func(from, to Member) time.Duration {
		return median(from.vitals().GetRoundTrips()[to.RaftID], minPingSamples)
	}
	for i, a := range c.Members {
		heartbeat, _ := time.ParseDuration(a.vitals().GetSettings()["heartbeat-interval"]) // 0 without vitals
		for _, b := range c.Members[i+1:] {
			if took := min(roundTrip(a, b), roundTrip(b, a)); took > max(slowRoundTrip, heartbeat) {
				found = append(found, newFinding(false, "slow-link", "",
					fmt.Sprintf("The link between %s and %s is slow: the median round trip takes %s, and the heartbeat interval is %v.",
						a.Name, b.Name, display.Milliseconds(took), heartbeat),
					"Check the network between them. If the delay is expected, raise --heartbeat-interval and --election-timeout on all members."))
			}
		}
	}
	return found
}
