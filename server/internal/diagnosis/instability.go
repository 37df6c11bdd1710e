package diagnosis

import (
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/server/internal/vitals"
)

const (
	// repeated is how often an event has to occur within vitals.EventWindow. Maintenance and isolated failures stay below it.
	repeated = 5
	// repeatedInterruptions is the same for a link, within vitals.InterruptionWindow.
	repeatedInterruptions = 3
	maxSkew               = time.Second
)

func repeatedElections(c *Cluster) []finding {
	var won, known int64
	for _, m := range c.Members {
		won, known = won+m.vitals().GetElectionsWon(), max(known, m.vitals().GetElectionsKnown())
	}
	elections := max(won, known) // members that are cut apart do not know of all elections
	if elections < repeated {
		return nil
	}
	return []finding{newFinding(false, "elections", "",
		fmt.Sprintf("There were %d leader elections in the last %.0f minutes.", elections, vitals.EventWindow.Minutes()),
		"Look for crashes, pauses, CPU starvation, slow disks and packet loss on the former leaders, or raise --election-timeout.")}
}

func crashLoops(c *Cluster) (found []finding) {
	for _, m := range c.Members {
		var restarts int64
		for _, peer := range c.Members {
			restarts = max(restarts, peer.vitals().GetRestarts()[m.RaftID])
		}
		if restarts >= repeated {
			found = append(found, newFinding(false, "restarts", m.Name,
				fmt.Sprintf("has restarted %d times in the last %.0f minutes.", restarts, vitals.EventWindow.Minutes()),
				"See the end of each run in its server log, and check its memory limit and its liveness probe."))
		}
	}
	return found
}

// unstableLinks finds the links that work at times, so that the other rules see their faults only by chance.
func unstableLinks(c *Cluster) (found []finding) {
	for i, a := range c.Members {
		for _, b := range c.Members[i+1:] {
			if n := min(a.vitals().GetInterruptions()[b.RaftID], b.vitals().GetInterruptions()[a.RaftID]); n >= repeatedInterruptions {
				found = append(found, newFinding(false, "unstable-link", "",
					fmt.Sprintf("The link between %s and %s was interrupted %d times in the last minute.", a.Name, b.Name, n),
					"Look for packet loss or congestion between them, and for pauses of either process."))
			}
		}
	}
	return found
}

func clockDifferences(c *Cluster) (found []finding) {
	for _, m := range c.Members {
		if m.ClockSkew > maxSkew {
			found = append(found, newFinding(false, "clock", "",
				fmt.Sprintf("The clocks of %s and %s differ by %v.", c.Self, m.Name, m.ClockSkew.Round(time.Second)),
				"Synchronize the clocks with NTP. Replication and leases do not depend on them, but certificates and JWTs do."))
		}
	}
	return found
}
