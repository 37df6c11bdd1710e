package endurance

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// alertMargin is the time in which a change reaches a metric, a scrape and an evaluation of the rules.
const alertMargin = 30 * time.Second

// alertDelays has the alerts that each kind of event must fire, and after how long.
var alertDelays = map[kind]map[string]time.Duration{
	reboot:     memberDownDelays,
	powerCut:   memberDownDelays,
	disconnect: memberDownDelays,
	partition:  {"QuorumKVMemberSilent": 10 * time.Minute, "QuorumKVNoVoterMayFail": 10 * time.Minute},
	hungDisk:   {"QuorumKVDiskHangs": time.Minute},
	fullDisk:   {"QuorumKVDiskNearlyFull": 10 * time.Minute},
	fullBackup: {"QuorumKVBackupBehind": 15 * time.Minute},
	outage:     {"QuorumKVNoLeader": time.Minute},
}

var memberDownDelays = map[string]time.Duration{"QuorumKVMemberDown": 10 * time.Minute, "QuorumKVNoVoterMayFail": 10 * time.Minute}

// alertRanges has the critical alerts that outlast their cause, because they average over a range.
var alertRanges = map[string]time.Duration{"QuorumKVRequestsFail": 5 * time.Minute}

// alert is one series of Prometheus' metric ALERTS.
type alert struct {
	name     string
	instance string // empty for an alert about the whole cluster
	critical bool
	firing   []time.Time
}

func (a alert) reports(o occurrence) bool {
	namesTarget := a.instance == "" || strings.HasPrefix(a.instance, addresses[o.target]+":")
	return namesTarget && slices.ContainsFunc(a.firing, o.active.contains)
}

func judgeAlerts(alerts []alert, events timeline) (err error) {
	for _, o := range events {
		for name, delay := range alertDelays[o.kind] {
			fired := slices.ContainsFunc(alerts, func(a alert) bool { return a.name == name && a.reports(o) })
			if o.length >= delay+alertMargin && !fired {
				err = errors.Join(err, fmt.Errorf("%s did not fire during %v, from %v", name, o.event, o.active))
			}
		}
	}
	for _, a := range alerts {
		lacksFault := func(at time.Time) bool {
			recent := period{at.Add(-alertMargin - alertRanges[a.name]), at}
			return !slices.ContainsFunc(events, func(o occurrence) bool { return kinds[o.kind].isFault && o.disturbed().overlaps(recent) })
		}
		if i := slices.IndexFunc(a.firing, lacksFault); a.critical && i >= 0 {
			err = errors.Join(err, fmt.Errorf("the critical alert %s fired at %s without a fault", a.name, clock(a.firing[i])))
		}
	}
	return err
}
