package takeover

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/wire/fencefile"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// peerLog is what a running peer has reported about its copy of the former cluster's Raft log.
type peerLog struct {
	peer   apply.Member
	last   Position // zero if the peer runs an earlier release
	commit uint64
}

// logOf returns a peer's log in a cluster. It reports false if the reply describes none.
func logOf(r reply, cluster uint64) (peerLog, bool) {
	a := r.account
	switch {
	case r.Offer != nil:
		return peerLog{r.peer, r.Offer.Last, r.Offer.Commit.Index}, r.Offer.ClusterID == cluster
	case r.Decision != nil && r.Decision.FormerClusterID == cluster: // a takeover continues the log under another cluster ID
		return peerLog{r.peer, r.Decision.Base, max(r.Decision.Base.Index, a.GetCommit())}, true
	}
	return peerLog{r.peer, Position{a.GetLastTerm(), a.GetLastIndex()}, a.GetCommit()}, a != nil && a.GetCluster() == cluster
}

// isNewer reports whether the log may have acknowledged writes that the former member lacks. The commit index alone does not tell: it
// lags after a restart, and a deposed leader's log can be longer. Entries beyond a sole voter's log were never acknowledged.
func (l peerLog) isNewer(former fencefile.Former) bool {
	if l.commit > former.LastIndex {
		return true
	}
	return former.HasOtherVoters() && former.LastTerm != 0 && l.last.compare(Position{former.LastTerm, former.LastIndex}) > 0
}

// newestLog returns the most recent of the peers' logs, unless none is newer than the former member's.
func newestLog(former fencefile.Former, replies []reply) (_ peerLog, found bool) {
	var newer []peerLog
	for _, r := range replies {
		if l, ok := logOf(r, former.ClusterID); ok && l.isNewer(former) {
			newer = append(newer, l)
		}
	}
	if len(newer) == 0 {
		return peerLog{}, false
	}
	return slices.MaxFunc(newer, func(a, b peerLog) int { return cmp.Or(a.last.compare(b.last), cmp.Compare(a.commit, b.commit)) }), true
}

// noteOnNewerData returns a sentence to append to another refusal, or "".
func noteOnNewerData(former fencefile.Former, replies []reply) string {
	if best, found := newestLog(former, replies); found {
		return ". " + nameOf(best.peer) + " has newer data than this member"
	}
	return ""
}

// checkSurvivors fails if the new cluster would drop writes that a running peer may have. It names the peer with the most recent log.
func checkSurvivors(how method, former fencefile.Former, replies []reply) error {
	if best, found := newestLog(former, replies); found {
		end := fmt.Sprintf("its Raft log ends at index %d of term %d", best.last.Index, best.last.Term)
		if best.last == (Position{}) {
			end = fmt.Sprintf("it has committed index %d", best.commit)
		}
		return fmt.Errorf("%w: %s has newer data: %s, and this member's Raft log ends at index %d of term %d. Nothing was changed.\n"+
			"If the cluster has lost its quorum, use %s on %[2]s instead. To accept the loss of those writes, stop that member, and start "+
			"this one again", ErrRefused, nameOf(best.peer), end, former.LastIndex, former.LastTerm, how.name)
	}
	if i := slices.IndexFunc(replies, func(r reply) bool { return r.etcd }); i >= 0 && former.HasOtherVoters() {
		return fmt.Errorf("%w: %s, so its data cannot be compared, and may be newer. Nothing was changed.\n"+
			"To compare the data, stop etcd there and start QuorumKV without --force-new-cluster. To accept the loss of any newer writes, only "+
			"stop etcd. Then start this member again", ErrRefused, replies[i])
	}
	return nil
}
