package endurance

import (
	"fmt"
	"strings"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// judgeExits looks for crashes and exits that the test has not caused, in the journal of a member or of the backup. The backup may exit
// with an error, since systemd's restart is one of its ways to retry.
func judgeExits(h host, journal string, events timeline) error {
	caused := func(k kind) int { return events.count(func(o occurrence) bool { return o.kind == k && o.target == h }) }
	if line := cluster.FindCrash(strings.Replace(journal, "SIGABRT: abort", "", caused(crash))); line != "" {
		return fmt.Errorf("%s has crashed: %s", h, line)
	}
	restarts, signals := strings.Count(journal, "Scheduled restart job"), caused(crash)+caused(kill)
	if h != backupHost && restarts > signals {
		return fmt.Errorf("systemd has restarted %s %d times, but the test has ended it %d times", h, restarts, signals)
	}
	return nil
}
