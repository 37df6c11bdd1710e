package clusterstatus

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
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
	type merged struct {
		uiapi.Event
		observers []string
	}
	var events []*merged
	latest := make(map[string]*merged) // by text
	leader := uint64(0)
	for _, e := range all {
		m := &merged{Event: uiapi.Event{Time: e.GetTime(), Text: p.reporter.history.format(e)}}
		switch text, members := e.GetText(), e.GetMembers(); {
		case (text == peerLost || text == peerReturned) && len(members) == 2:
			m.Text = p.reporter.history.format(&peerpb.Event{Text: strings.TrimSuffix(text, "#"), Members: members})
			m.observers = []string{p.reporter.history.format(&peerpb.Event{Text: "#", Members: members[1:]})}
		case (text == firstLeader || text == newLeader || text == sameLeader) && len(members) > 0:
			if text == firstLeader && members[0] == leader {
				continue // a restarted member has found the existing leader
			}
			m.Election, leader = true, members[0]
		}
		before := latest[m.Text]
		// A second report from the same observer is a new event.
		if before != nil && m.Time-before.Time < sameEvent.Milliseconds() && (m.observers == nil || !slices.Contains(before.observers, m.observers[0])) {
			before.observers = append(before.observers, m.observers...)
			continue
		}
		latest[m.Text] = m
		events = append(events, m)
	}
	var shown []uiapi.Event
	for _, m := range slices.Backward(events[max(0, len(events)-maxEvents):]) {
		slices.Sort(m.observers)
		m.Text += display.List(m.observers)
		shown = append(shown, m.Event)
	}
	return shown
}
