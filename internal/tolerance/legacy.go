package tolerance

import (
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// legacyLag is the number of entries that may be in flight to a member that keeps up.
const legacyLag = 1000

// LegacyKeepsUp judges a member on the facts of release 0.1.0, which tracks neither obstacles nor the progress of followers.
func LegacyKeepsUp(m uiapi.Member) bool {
	stalled := slices.ContainsFunc(m.Problems, func(text string) bool { return strings.HasPrefix(text, "disk stalled ") })
	return m.Answers && (m.Earlier || m.Ready && m.Behind <= legacyLag && !stalled)
}

// currentStatus returns a report's status, and fills in KeepsUp for release 0.1.0, which sends neither that nor its election timeout.
func currentStatus(r *diagrpc.Report) *uiapi.ClusterStatus {
	s := r.Status
	if r.ElectionTimeout == 0 && !slices.ContainsFunc(s.Members, func(m uiapi.Member) bool { return m.KeepsUp || m.Unfit != "" }) {
		s.Members = slices.Clone(s.Members)
		for i, m := range s.Members {
			s.Members[i].KeepsUp = LegacyKeepsUp(m)
		}
	}
	return &s
}
