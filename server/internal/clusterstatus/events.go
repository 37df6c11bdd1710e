package clusterstatus

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// The events that are treated specially when the events of all members are merged. Members of all versions use these texts.
const (
	firstLeader = "# leads" // the first leader that a member sees after it starts
	newLeader   = "# leads in place of #"
	sameLeader  = "# was elected again"
	// The second member of these events is the observer.
	peerLost     = "# became unreachable from #"
	peerReturned = "# is reachable again from #"
	// These events mostly follow from the two above.
	leaderLost     = "# has no leader"
	leaderReturned = "# reconnected to the leader"
)

// sameEvent is the time within which the reports of two members are taken for one event.
const sameEvent = 20 * time.Second

// events merges the events of all members, newest first. Every member records elections, alarms and lost peers.
func (p *Poller) events() []uiapi.Event {
	var all []*peerpb.Event
	for _, a := range p.members {
		all = append(all, a.account.GetEvents()...)
	}
	slices.SortFunc(all, func(a, b *peerpb.Event) int {
		return cmp.Or(cmp.Compare(a.GetTime(), b.GetTime()), cmp.Compare(a.GetText(), b.GetText()), slices.Compare(a.GetMembers(), b.GetMembers()))
	})
	changes := mergeLinkChanges(all)
	var events []uiapi.Event
	for _, c := range changes {
		events = append(events, uiapi.Event{Time: c.time, Text: c.text(p.reporter.history)})
	}
	latest := make(map[string]int64) // by text
	leader := uint64(0)
	for _, e := range all {
		event := uiapi.Event{Time: e.GetTime(), Text: p.reporter.history.format(e)}
		switch text, members := e.GetText(), e.GetMembers(); {
		case isLinkEvent(e), slices.ContainsFunc(changes, func(c *linkChange) bool { return c.explains(e) }):
			continue
		case (text == firstLeader || text == newLeader || text == sameLeader) && len(members) > 0:
			if text != sameLeader && members[0] == leader {
				continue // a member that was down or cut off has found the existing leader
			}
			event.Election, leader = true, members[0]
		}
		if before, ok := latest[event.Text]; !ok || event.Time-before >= sameEvent.Milliseconds() {
			latest[event.Text] = event.Time
			events = append(events, event)
		}
	}
	slices.SortStableFunc(events, func(a, b uiapi.Event) int { return cmp.Compare(a.Time, b.Time) })
	events = events[max(0, len(events)-maxEvents):]
	slices.Reverse(events)
	return events
}
