package raftnode

import "slices"

// donors chooses the peer from which this node requests a snapshot or lost entries. It goes round robin in the order of member IDs.
type donors struct {
	*replica
	live *liveness
	lost *stateLoss
}

// all returns the possible donors, ordered by ID. Learners qualify, because they have the same entries as voters. A node without a state has
// only an old member list, so it adds every peer that has contacted it. A node that has diverged begins with the members of the majority.
func (d donors) all() []uint64 {
	var ids []uint64
	for _, m := range d.Members() {
		ids = append(ids, m.ID)
	}
	if d.view == nil || d.lost.asksEveryPeer() {
		ids = append(ids, d.live.EverHeard()...)
	}
	ids = slices.DeleteFunc(ids, func(id uint64) bool {
		return id == d.self.Member || d.lost.excludes(id)
	})
	slices.Sort(ids)
	return slices.Compact(ids)
}

// first returns the donor to start with, or 0 if no member can be a donor.
func (d donors) first() uint64 { return d.after(d.self.Member) }

// after returns the donor that follows id.
func (d donors) after(id uint64) uint64 { return nextInRing(d.all(), id) }

// forSnapshotAfter is like after, but skips silent peers in every other round, because each of them costs a timeout. A node whose own state
// file may be sound always skips them: it prefers to try that file.
func (d donors) forSnapshotAfter(id uint64) uint64 {
	ids := d.all()
	if d.lost.rounds%2 == 0 || d.lost.suspect {
		now := d.env.Clock.Now()
		heard := slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return !d.live.HeardWithin(id, restorePatience, now) })
		if len(heard) > 0 {
			ids = heard
		}
	}
	return nextInRing(ids, id)
}

// nextInRing returns the first element of a sorted list that is greater than id, wrapping around. It returns 0 for an empty list.
func nextInRing(sorted []uint64, id uint64) uint64 {
	if len(sorted) == 0 {
		return 0
	}
	at, found := slices.BinarySearch(sorted, id)
	if found {
		at++
	}
	return sorted[at%len(sorted)]
}
