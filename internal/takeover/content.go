package takeover

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/etcddir"
)

// checkContent fails if the databases of etcd's members cannot have resulted from the same log. It names the members that contradict the
// most others, and ignores replies without content.
func checkContent(replies []reply) error {
	replies = slices.DeleteFunc(slices.Clone(replies), func(r reply) bool { return r.Content == nil })
	contradictions, most := make([]int, len(replies)), 0
	for i, a := range replies {
		for _, b := range replies {
			if contradicts(a.Content, b.Content) || contradicts(b.Content, a.Content) {
				contradictions[i]++
			}
		}
		most = max(most, contradictions[i])
	}
	if most == 0 {
		return nil
	}
	var odd, states []string
	for i, r := range replies {
		if contradictions[i] == most {
			odd = append(odd, nameOf(r.peer))
		}
		state := fmt.Sprintf("%s has hash %x at revision %d", nameOf(r.peer), r.Content.Hashes[r.Content.Revision], r.Content.Revision)
		if r.Content.Index != 0 {
			state += fmt.Sprintf(" and index %d", r.Content.Index)
		}
		states = append(states, state)
	}
	return fmt.Errorf("etcd's members have diverged: the keys of %s differ from the other members' keys (%s). With etcd running, save a "+
		"snapshot of each member, and replace the member whose keys are wrong", strings.Join(odd, " and "), strings.Join(states, ", "))
}

// checkAccessHashes fails if a member's users or roles differ from the winner's, although the winner's log has no change that one of
// the two databases could lack. keepsAccessAfter is [etcddir.Dir.KeepsAccessAfter].
func checkAccessHashes(winner reply, others []reply, keepsAccessAfter func(index uint64) bool) error {
	var odd []string
	for _, r := range others {
		if differentAccess(winner.Content, r.Content) && keepsAccessAfter(min(winner.Content.Index, r.Content.Index)) {
			odd = append(odd, nameOf(r.peer))
		}
	}
	if len(odd) == 0 {
		return nil
	}
	return fmt.Errorf("etcd's members have diverged: %s and the member with the most recent WAL, %s, have different users, roles or "+
		"authentication states. With etcd running, compare `etcdctl user list`, `user get` and `role get` on each member's endpoint, and "+
		"replace the member that is wrong", strings.Join(odd, ", "), nameOf(winner.peer))
}

// differentAccess reports false unless both hashes are known.
func differentAccess(a, b *etcddir.Content) bool {
	known := func(c *etcddir.Content) bool { return c != nil && c.Access != 0 }
	return known(a) && known(b) && a.Access != b.Access
}

// contradicts reports whether applying more entries to a cannot have led to b, although b's index is at least as high. An entry raises
// the revision by at most one.
func contradicts(a, b *etcddir.Content) bool {
	if a.Index > b.Index {
		return false
	}
	if b.Revision < a.Revision || uint64(b.Revision-a.Revision) > b.Index-a.Index {
		return true
	}
	for revision, hash := range a.Hashes {
		if other, ok := b.Hashes[revision]; ok && other != hash {
			return true
		}
	}
	return false
}
