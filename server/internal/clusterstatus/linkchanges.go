package clusterstatus

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// sameChange is the time within which members notice one failure or recovery.
const sameChange = 5 * time.Second

// A linkChange says that the subjects became unreachable, or reachable again, from all observers. The IDs are sorted.
type linkChange struct {
	kind                string // peerLost or peerReturned
	time                int64
	subjects, observers []uint64
}

func isLinkEvent(e *peerpb.Event) bool {
	return (e.GetText() == peerLost || e.GetText() == peerReturned) && len(e.GetMembers()) == 2
}

// mergeLinkChanges makes one change of the many events that a failed member or a partition causes. The events are sorted by time.
func mergeLinkChanges(events []*peerpb.Event) []*linkChange {
	var bySubject []*linkChange
	for _, e := range events {
		if !isLinkEvent(e) {
			continue
		}
		c := &linkChange{e.GetText(), e.GetTime(), []uint64{e.GetMembers()[0]}, []uint64{e.GetMembers()[1]}}
		i := lastIndex(bySubject, func(earlier *linkChange) bool { return earlier.coincides(c) && earlier.subjects[0] == c.subjects[0] })
		if i < 0 || includes(bySubject[i].observers, c.observers) { // a second report of one observer is a new change
			bySubject = append(bySubject, c)
		} else {
			bySubject[i].observers = union(bySubject[i].observers, c.observers)
		}
	}
	var changes []*linkChange
	for _, c := range bySubject {
		i := lastIndex(changes, func(earlier *linkChange) bool {
			return earlier.coincides(c) && slices.Equal(earlier.observers, c.observers)
		})
		if i < 0 || includes(changes[i].subjects, c.subjects) {
			changes = append(changes, c)
		} else {
			changes[i].subjects = union(changes[i].subjects, c.subjects)
		}
	}
	return slices.DeleteFunc(slices.Clone(changes), func(c *linkChange) bool { return slices.ContainsFunc(changes, c.isMirrorOf) })
}

func (c *linkChange) coincides(other *linkChange) bool {
	return c.kind == other.kind && max(c.time-other.time, other.time-c.time) < sameChange.Milliseconds()
}

// isMirrorOf reports whether c is the other side's view of a change. Of two equal views, the one about the smaller side is kept.
func (c *linkChange) isMirrorOf(other *linkChange) bool {
	covers := func(a, b *linkChange) bool {
		return includes(a.subjects, b.observers) && includes(a.observers, b.subjects)
	}
	if !c.coincides(other) || !covers(other, c) {
		return false
	}
	return !covers(c, other) || cmp.Or(cmp.Compare(len(c.subjects), len(other.subjects)), slices.Compare(c.subjects, other.subjects)) > 0
}

// explains reports whether an event says only that a member of this change has lost or found the leader.
func (c *linkChange) explains(e *peerpb.Event) bool {
	follows := c.kind == peerLost && e.GetText() == leaderLost || c.kind == peerReturned && e.GetText() == leaderReturned
	delay := time.Duration(e.GetTime()-c.time) * time.Millisecond
	return follows && delay > -sameChange && delay < sameEvent/2 && includes(union(c.subjects, c.observers), e.GetMembers())
}

func (c *linkChange) text(h *history) string {
	list := func(ids []uint64) string {
		var names []string
		for _, id := range ids {
			names = append(names, h.format(&peerpb.Event{Text: "#", Members: []uint64{id}}))
		}
		slices.Sort(names)
		return display.List(names)
	}
	verb := strings.Trim(c.kind, "#")
	if len(c.subjects) > 1 {
		verb = strings.Replace(verb, " is ", " are ", 1)
	}
	return list(c.subjects) + verb + list(c.observers)
}

func lastIndex(changes []*linkChange, matches func(*linkChange) bool) int {
	for i, c := range slices.Backward(changes) {
		if matches(c) {
			return i
		}
	}
	return -1
}

func includes(all, some []uint64) bool {
	return !slices.ContainsFunc(some, func(id uint64) bool { return !slices.Contains(all, id) })
}

func union(a, b []uint64) []uint64 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
