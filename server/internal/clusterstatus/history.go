package clusterstatus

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

// history records this member's recent events and its load over the last hour. It is the only part of the package that works while
// nobody asks for the status.
type history struct {
	mu     sync.Mutex
	events []*peerpb.Event
	hour   []*peerpb.Load // by slots; those without a request are left out
	before *peerpb.Load   // the counters when the present slot began
	slot   int64

	started    time.Time
	leader     uint64 // 0: none
	term       uint64
	since      time.Time // when this member first knew that leader in that term, or lost the last one
	last       uint64    // the most recent leader
	lastTerm   uint64    // the term of that leader
	noLeader   bool      // the lack of a leader has an event
	status     raftnode.Status
	view       *apply.View
	observed   bool
	knownNames map[uint64]string // of members, also of those that are gone
}

const (
	observeInterval = 100 * time.Millisecond
	maxEvents       = 30
	// noLeaderDelay is how long an election may take without an event.
	noLeaderDelay = 3 * time.Second
)

func newHistory() *history {
	return &history{started: time.Now(), knownNames: make(map[uint64]string)}
}

// run observes until ctx ends.
func (h *history) run(ctx context.Context, c Config) {
	peers := make(connections)
	ticker := time.NewTicker(observeInterval)
	defer ticker.Stop()
	for {
		now := time.Now()
		status := c.Member.Status()
		h.observe(now, status, c.Member.View())
		if c.Connected != nil {
			events := peers.observe(now, status.MemberID, c.Member.Members(), c.Connected)
			h.mu.Lock()
			h.record(events...)
			h.mu.Unlock()
		}
		if slotOf(now) != h.slot {
			h.count(now, c.Member.Load())
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// count ends a slot.
func (h *history) count(now time.Time, load *peerpb.Load) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.before != nil {
		d := difference(load, h.before)
		d.Slot = h.slot
		if total(d.Reads)+total(d.Writes) > 0 {
			h.hour = append(h.hour, d)
		}
	}
	h.before, h.slot = load, slotOf(now)
	h.hour = slices.DeleteFunc(h.hour, func(l *peerpb.Load) bool { return l.GetSlot() < h.slot-hourSlots })
}

// record adds events and drops the oldest. The caller holds h.mu.
func (h *history) record(events ...*peerpb.Event) {
	h.events = append(h.events, events...)
	h.events = h.events[max(0, len(h.events)-maxEvents):]
}

// observe notes what has changed. v is nil while the member has no state to serve.
func (h *history) observe(now time.Time, s raftnode.Status, v *apply.View) {
	h.mu.Lock()
	defer h.mu.Unlock()
	note := func(text string, members ...uint64) {
		h.record(&peerpb.Event{Time: now.UnixMilli(), Text: text, Members: members})
	}
	if v != nil && v != h.view {
		h.compareMembers(v, note)
	}
	h.compareLeader(now, s, note)
	if old := h.status; h.observed && s != old {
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
		h.view = v
	}
	h.status, h.observed = s, true
}

func (h *history) compareLeader(now time.Time, s raftnode.Status, note func(string, ...uint64)) {
	switch {
	case s.Leader == h.leader && (s.Term == h.term || s.Leader == 0) && h.observed:
		if s.Leader == 0 && !h.noLeader && now.Sub(h.since) >= noLeaderDelay {
			h.noLeader = true
			note(leaderLost, s.MemberID) // the others may have one
		}
		return
	case s.Leader != 0 && h.last == 0:
		note(firstLeader, s.Leader)
	case s.Leader != 0 && s.Leader == h.last && s.Term == h.lastTerm: // nobody was elected: this member was cut off
		note(leaderReturned, s.MemberID)
	case s.Leader != 0 && s.Leader == h.last:
		note(sameLeader, s.Leader)
	case s.Leader != 0:
		note(newLeader, s.Leader, h.last)
	}
	h.leader, h.term, h.since, h.noLeader = s.Leader, s.Term, now, false
	if s.Leader != 0 {
		h.last, h.lastTerm = s.Leader, s.Term
	}
}

// compareMembers notes changes of members and alarms.
func (h *history) compareMembers(v *apply.View, note func(string, ...uint64)) {
	for _, m := range v.Members {
		h.knownNames[m.ID] = nameOf(m)
	}
	if h.view == nil {
		return
	}
	has := func(in *apply.View, id uint64) bool {
		return slices.ContainsFunc(in.Members, func(m apply.Member) bool { return m.ID == id })
	}
	for _, m := range v.Members {
		if !has(h.view, m.ID) {
			note("# became a member", m.ID)
		}
	}
	for _, m := range h.view.Members {
		if !has(v, m.ID) {
			note("# was removed from the cluster", m.ID)
		}
	}
	for _, a := range v.Alarms {
		if !h.view.HasAlarm(a) {
			noteAlarm(note, a, "")
		}
	}
	for _, a := range h.view.Alarms {
		if !v.HasAlarm(a) {
			noteAlarm(note, a, " is over")
		}
	}
}

// noteAlarm notes an alarm, which has no member if it was raised by hand.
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

// format returns the text of an event, also one that another member has noted.
func (h *history) format(e *peerpb.Event) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var text strings.Builder
	for i, part := range strings.Split(eventWording.Replace(e.GetText()), "#") {
		if i > 0 && i <= len(e.GetMembers()) {
			text.WriteString(h.name(e.GetMembers()[i-1]))
		}
		text.WriteString(part)
	}
	return text.String()
}

func (h *history) name(id uint64) string {
	if n := h.knownNames[id]; n != "" {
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

// complete adds the history to this member's account. The events and loads are shared, and must not be modified.
func (h *history) complete(a *peerpb.Account, past bool) *peerpb.Account {
	h.mu.Lock()
	defer h.mu.Unlock()
	a.Started = h.started.UnixMilli()
	if a.GetLeader() == h.leader && a.GetTerm() == h.term {
		a.LeaderSince = h.since.UnixMilli()
	}
	a.Events = slices.Clone(h.events)
	if past {
		a.Hour = slices.Clone(h.hour)
	}
	return a
}
