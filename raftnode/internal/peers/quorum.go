package peers

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/timeouts"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// The methods in this file tell a leader what the other voters could do without it.
//
// A voter that the leader does not hear provides no evidence, and may still be healthy: a link may be broken, or the leader's disk may hang
// while it saves that voter's new run. The followers' reports show whether they reach such a voter. The leader needs no other report,
// because it would not lead unless it heard a member of every quorum.

// Electable returns the better leaders that reach a quorum of supporters without this member. An unheard supporter counts only if the
// candidate reports a link to it.
func (t *Table) Electable(now time.Duration, voters apply.Voters, evidence Evidence) []uint64 {
	return slices.DeleteFunc(slices.Clone(voters), func(candidate uint64) bool {
		supporter := func(id uint64) bool {
			_, supports := evidence(id)
			if t.unheard(id) {
				listed, _ := t.listsLink(candidate, id)
				return supports && listed
			}
			return supports && t.Responds(id) && !t.cut(now, candidate, id)
		}
		better, supports := evidence(candidate)
		eligible := better && supports && t.Responds(candidate)
		return !eligible || !voters.Elect(supporter)
	})
}

// Replaceable reports whether the other voters may have a healthy, connected quorum. Each voter counts unless there is evidence against it.
// confirmed leaves out the voters that have fallen silent so recently that the reports cannot show yet whether they are down.
func (t *Table) Replaceable(now time.Duration, voters apply.Voters) (possible, confirmed bool) {
	quorumWith := func(unheard func(id uint64) bool) bool {
		return slices.ContainsFunc(voters, func(candidate uint64) bool {
			return t.Works(candidate) && voters.Elect(func(id uint64) bool {
				if unheard(id) {
					listed, reported := t.listsLink(candidate, id)
					return listed || !reported
				}
				return t.Works(id) && !t.cut(now, candidate, id)
			})
		})
	}
	return t.QuorumUnheard(voters) || quorumWith(t.unheard), quorumWith(t.LongUnheard)
}

// QuorumUnheard reports whether a whole quorum is silent. Such a silence can be too short for raft's own check, and says nothing about the
// health of these voters, so it must not restart a wait.
func (t *Table) QuorumUnheard(voters apply.Voters) bool { return voters.Elect(t.unheard) }

// Responds reports whether a peer has responded to one of this leader's heartbeats within the last election timeout.
func (t *Table) Responds(id uint64) bool {
	heartbeat := t.get(id).heartbeat
	recent := heartbeat.within(t.election, t.clock()) && heartbeat.at >= t.led.since
	return id != t.self && recent && t.Alive(id)
}

// Works reports whether a follower responds, and is ready to store and apply new entries quickly.
func (t *Table) Works(id uint64) bool {
	r := t.get(id)
	occupied := r.busy && t.clock().Sub(r.busySince) >= t.election/2 // short writes do not count, even in a series
	slow := max(r.condition.WAL(), r.condition.Apply()) >= t.election
	return t.Responds(id) && !occupied && !slow
}

// CouldApply reports whether a follower works, and has no slow commits of its state file either.
func (t *Table) CouldApply(id uint64) bool {
	c := t.Condition(id)
	return c != nil && t.Works(id) && c.Flush() < t.election
}

// unheard reports whether a peer does not respond to heartbeats, for an unknown reason.
func (t *Table) unheard(id uint64) bool {
	r, now, period := t.get(id), t.clock(), timeouts.LinkUnits*t.Unit()
	cannotVote := r.absent.within(period, now) && !r.raft.within(period, now)
	return id != t.self && !t.Responds(id) && !cannotVote
}

// LongUnheard reports whether a peer has been unheard for so long that the followers' reports show whether they still reach it.
func (t *Table) LongUnheard(id uint64) bool {
	since := max(t.get(id).heartbeat.at, t.led.since)
	return t.unheard(id) && t.clock().Sub(since) >= timeouts.LinkUnits*t.Unit()
}

// listsLink reports whether a peer's last report lists its link to another, and whether there is a report at all. An old report counts,
// because congestion can delay the pings indefinitely.
func (t *Table) listsLink(from, to uint64) (listed, reported bool) {
	report := t.get(from).ping.Report
	return slices.Contains(report.GetLinks(), to), report != nil
}

// cut reports whether a peer is known to have no link to another. After a boot, a link takes a few pings to appear.
func (t *Table) cut(now time.Duration, from, to uint64) bool {
	listed, reported := t.listsLink(from, to)
	_, fresh := t.Ping(now, from)
	missing := fresh && reported && !listed
	restored := t.hears(now, from, to) && t.hears(now, to, from)
	settling := timeouts.LinkUnits * t.Unit()
	justBooted := t.get(from).booted.within(settling, now) || t.get(to).booted.within(settling, now)
	return missing && !restored && !justBooted
}

// hears reports whether a peer gets responses to its pings from another. That shows a restored link one ping earlier than its Links do.
func (t *Table) hears(now time.Duration, id, other uint64) bool {
	ping, fresh := t.Ping(now, id)
	_, ok := ping.Report.GetRoundTripsNs()[other]
	return fresh && ok
}
