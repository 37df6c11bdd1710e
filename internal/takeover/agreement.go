package takeover

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrRefused is matched by the errors of a takeover or a forced new cluster that would not be safe.
var ErrRefused = errors.New("refusing to start")

// rejoinAdvice is the remedy for a directory that a running cluster has left behind. It may have writes that the cluster lacks.
const rejoinAdvice = "move the folder member out of the data directory, and start once with --join URL-OF-ANOTHER-MEMBER --replace"

// findDecision returns the decision that this member must follow, or nil if no peer has one for it. It fails if a peer has started a
// cluster without this member's current data.
func findDecision(own Offer, replies []reply) (*Decision, error) {
	var refusal error
	for _, r := range replies {
		d := r.Decision
		if d == nil || d.FormerClusterID != own.ClusterID {
			continue
		}
		offered, _ := d.offerOf(own.MemberID)
		switch {
		case d.Forced:
			refusal = fmt.Errorf("%w: %s was started with --force-new-cluster, which dropped this member. To join it, %s",
				ErrRefused, nameOf(r.peer), rejoinAdvice)
		case offered.Incarnation == own.Incarnation && offered.sameData(own):
			return d, nil
		default:
			refusal = fmt.Errorf("%w: %s has already switched to QuorumKV, and this member's data has changed or was rolled back since. "+
				"If that cluster has a quorum, %s. If it has none, this member may have writes that it lacks: roll back the members that "+
				"switched, and start all voters again", ErrRefused, nameOf(r.peer), rejoinAdvice)
		}
	}
	return nil, refusal
}

// collectOffers returns the offers of all voters, sorted by member ID. It fails while any is missing.
func collectOffers(own Offer, replies []reply) ([]Offer, error) {
	offers := []Offer{own}
	var missing []string
	for _, r := range replies {
		switch {
		case r.Offer == nil:
			missing = append(missing, r.String())
		case r.Offer.MemberID != r.peer.ID:
			missing = append(missing, fmt.Sprintf("%s has the data of member %x of cluster %x: it was restored separately, or has the wrong "+
				"data directory", nameOf(r.peer), r.Offer.MemberID, r.Offer.ClusterID))
		default:
			offers = append(offers, *r.Offer)
		}
	}
	if len(missing) > 0 {
		return nil, errors.New(strings.Join(missing, "; "))
	}
	slices.SortFunc(offers, func(a, b Offer) int { return cmp.Compare(a.MemberID, b.MemberID) })
	return offers, nil
}

// winnerOf applies Raft's election restriction. The member ID breaks ties.
func winnerOf(offers []Offer) Offer {
	return slices.MaxFunc(offers, func(a, b Offer) int {
		return cmp.Or(a.Last.compare(b.Last), cmp.Compare(a.MemberID, b.MemberID))
	})
}

// checkOffers fails unless all offers describe the same cluster. It names the members that differ from the largest group.
func checkOffers(own Offer, offers []Offer) error {
	for _, property := range []struct {
		of      func(Offer) string
		problem string
	}{
		{func(o Offer) string { return fmt.Sprint(o.ClusterID) }, "belongs to another cluster. Check its data directory"},
		// A restore with the same token and URLs has the IDs of the old cluster.
		{func(o Offer) string { return o.RestoreHash }, "was not restored from the same snapshot as the others, or only one side was restored. " +
			"Restore the same file on all members, with the same --bump-revision. If none was restored, run etcd on all members until they " +
			"have caught up"},
		{voterIDs, "has a different list of voters. Run etcd on all members until they have caught up"},
	} {
		count := map[string]int{}
		for _, o := range offers {
			count[property.of(o)]++
		}
		usual := slices.MaxFunc(offers, func(a, b Offer) int { return cmp.Compare(count[property.of(a)], count[property.of(b)]) })
		var odd []string
		for _, o := range offers {
			if property.of(o) != property.of(usual) {
				odd = append(odd, nameOf(own.voter(o.MemberID)))
			}
		}
		if len(odd) > 0 {
			return fmt.Errorf("the data of %s %s", strings.Join(odd, " and "), property.problem)
		}
	}
	return nil
}

func voterIDs(o Offer) string {
	var ids []uint64
	for _, m := range o.Voters {
		ids = append(ids, m.ID)
	}
	return fmt.Sprint(slices.Sorted(slices.Values(ids)))
}

// checkHistory fails unless the winner's WAL has the last committed entry of a majority. Otherwise its log may be the longest only because
// it is from before a restore, which starts terms and indexes again.
func checkHistory(own Offer, offers []Offer, has func(p Position, sum uint32) bool) error {
	var differing []string
	for _, o := range offers {
		if o.MemberID != own.MemberID && !has(o.Commit, o.CommitSum) {
			differing = append(differing, nameOf(own.voter(o.MemberID)))
		}
	}
	if isMajority(len(offers)-len(differing), len(offers)) {
		return nil
	}
	return fmt.Errorf("%s has the most recent WAL, but it lacks the last committed entry of %s. If its data is from before a restore, "+
		"replace that member with etcd's tools. Otherwise run etcd on all members until they have caught up",
		nameOf(own.voter(own.MemberID)), strings.Join(differing, " and "))
}

func isMajority(n, of int) bool { return n > of/2 }
