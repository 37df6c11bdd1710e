package ui

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// chronicle remembers what pages show of the past. It is the only part that works while none is open: a look at what the node has
// published, ten times a second, and at the counters of requests every 20 s.
type chronicle struct {
	member    Member
	connected func(member uint64) bool // may be nil

	mu     sync.Mutex
	events []*peerpb.Event
	hour   []*peerpb.Load // by slots; those without a request are left out
	before *peerpb.Load   // the counters when the present slot began
	slot   int64

	started    time.Time
	leader     uint64 // 0: none
	term       uint64
	since      time.Time // when this member first knew that leader in that term, or lost the last one
	last       uint64    // that led
	lastTerm   uint64    // in which it did
	vacancy    bool      // there is an event for the lack of a leader
	status     raftnode.Status
	view       *apply.View
	observed   bool
	knownNames map[uint64]string // of members, also of those that are gone
}

const (
	glance     = 100 * time.Millisecond
	mostEvents = 30
	// vacancyPatience is how long a cluster may elect a leader before that is worth a line.
	vacancyPatience = 3 * time.Second
)

func newChronicle(m Member) *chronicle {
	return &chronicle{member: m, started: time.Now(), knownNames: make(map[uint64]string)}
}

// run observes until ctx ends.
func (c *chronicle) run(ctx context.Context) {
	peers := make(links)
	ticker := time.NewTicker(glance)
	defer ticker.Stop()
	for {
		now := time.Now()
		status := c.member.Status()
		c.observe(now, status, c.member.View())
		if c.connected != nil {
			events := peers.observe(now, status.MemberID, c.member.Members(), c.connected)
			c.mu.Lock()
			c.record(events...)
			c.mu.Unlock()
		}
		if slotOf(now) != c.slot {
			c.count(now, c.member.Load())
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// count ends a slot.
func (c *chronicle) count(now time.Time, load *peerpb.Load) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.before != nil {
		d := difference(load, c.before)
		d.Slot = c.slot
		if total(d.Reads)+total(d.Writes) > 0 {
			c.hour = append(c.hour, d)
		}
	}
	c.before, c.slot = load, slotOf(now)
	c.hour = slices.DeleteFunc(c.hour, func(l *peerpb.Load) bool { return l.GetSlot() < c.slot-hourSlots })
}

// record adds events and drops the oldest. The caller holds c.mu.
func (c *chronicle) record(events ...*peerpb.Event) {
	c.events = append(c.events, events...)
	c.events = c.events[max(0, len(c.events)-mostEvents):]
}

// observe notes what has changed. v is nil while the member has no state to serve.
func (c *chronicle) observe(now time.Time, s raftnode.Status, v *apply.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	note := func(text string, members ...uint64) {
		c.record(&peerpb.Event{Time: now.UnixMilli(), Text: text, Members: members})
	}
	if v != nil && v != c.view {
		c.compareMembers(v, note)
	}
	c.compareLeader(now, s, note)
	if old := c.status; c.observed && s != old {
		for _, change := range []struct {
			happened bool
			text     string
		}{
			{s.Damage != "" && old.Damage == "", "# lost data on disk and is fetching it from its peers"},
			{s.Damage == "" && old.Damage != "", "# recovered its lost data"},
			{s.Repairs > old.Repairs, "# repaired a corrupt file"},
			{s.SnapshotsInstalled > old.SnapshotsInstalled, "# installed a snapshot from another member"},
			{s.HistoriesDiverged > old.HistoriesDiverged, "# diverged from the majority and is rebuilding its state"},
			{s.DiskStalls > old.DiskStalls, "The disk of # stalled"},
		} {
			if change.happened {
				note(change.text, s.MemberID)
			}
		}
	}
	if v != nil {
		c.view = v
	}
	c.status, c.observed = s, true
}

func (c *chronicle) compareLeader(now time.Time, s raftnode.Status, note func(string, ...uint64)) {
	switch {
	case s.Leader == c.leader && (s.Term == c.term || s.Leader == 0) && c.observed:
		if s.Leader == 0 && !c.vacancy && now.Sub(c.since) >= vacancyPatience {
			c.vacancy = true
			note("# has no leader", s.MemberID) // the others may have one
		}
		return
	case s.Leader != 0 && c.last == 0:
		note(firstLeader, s.Leader)
	case s.Leader != 0 && s.Leader == c.last && s.Term == c.lastTerm: // nobody was elected: this member was cut off
		note("# reconnected to the leader", s.MemberID)
	case s.Leader != 0 && s.Leader == c.last:
		note(sameLeader, s.Leader)
	case s.Leader != 0:
		note(newLeader, s.Leader, c.last)
	}
	c.leader, c.term, c.since, c.vacancy = s.Leader, s.Term, now, false
	if s.Leader != 0 {
		c.last, c.lastTerm = s.Leader, s.Term
	}
}

// compareMembers notes changes of members and alarms.
func (c *chronicle) compareMembers(v *apply.View, note func(string, ...uint64)) {
	for _, m := range v.Members {
		c.knownNames[m.ID] = nameOf(m)
	}
	if c.view == nil {
		return
	}
	has := func(in *apply.View, id uint64) bool {
		return slices.ContainsFunc(in.Members, func(m apply.Member) bool { return m.ID == id })
	}
	for _, m := range v.Members {
		if !has(c.view, m.ID) {
			note("# became a member", m.ID)
		}
	}
	for _, m := range c.view.Members {
		if !has(v, m.ID) {
			note("# was removed from the cluster", m.ID)
		}
	}
	for _, a := range v.Alarms {
		if !c.view.HasAlarm(a) {
			noteAlarm(note, a, "")
		}
	}
	for _, a := range c.view.Alarms {
		if !v.HasAlarm(a) {
			noteAlarm(note, a, " is over")
		}
	}
}

// noteAlarm notes an alarm, which is nobody's if it was raised by hand.
func noteAlarm(note func(string, ...uint64), a apply.Alarm, end string) {
	if a.Member == 0 {
		note("Alarm " + a.Type.String() + end)
		return
	}
	note("Alarm "+a.Type.String()+" of #"+end, a.Member)
}

// eventWording rewords the events that every member records. Duplicates are recognized by their text, so members of all versions must
// send these events in the same words.
var eventWording = strings.NewReplacer(
	newLeader, "# replaced # as the leader",
	firstLeader, "# became the leader",
	" is over", " was cleared",
)

// tell returns the text of an event, also one that another member has noted.
func (c *chronicle) tell(e *peerpb.Event) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var text strings.Builder
	for i, part := range strings.Split(eventWording.Replace(e.GetText()), "#") {
		if i > 0 && i <= len(e.GetMembers()) {
			text.WriteString(c.name(e.GetMembers()[i-1]))
		}
		text.WriteString(part)
	}
	return text.String()
}

func (c *chronicle) name(id uint64) string {
	if n := c.knownNames[id]; n != "" {
		return n
	}
	return fmt.Sprintf("%x", id)
}

// nameOf is a member's name. One that has never started has none, and goes by its address.
func nameOf(m apply.Member) string {
	if m.Name != "" {
		return m.Name
	}
	return strings.Join(m.PeerURLs, ", ")
}

// complete adds what the chronicle knows to an account of this member. Whoever gets it must not change it.
func (c *chronicle) complete(a *peerpb.Account, past bool) *peerpb.Account {
	c.mu.Lock()
	defer c.mu.Unlock()
	a.Started = c.started.UnixMilli()
	if a.GetLeader() == c.leader && a.GetTerm() == c.term {
		a.LeaderSince = c.since.UnixMilli()
	}
	a.Events = slices.Clone(c.events)
	if past {
		a.Hour = slices.Clone(c.hour)
	}
	return a
}
