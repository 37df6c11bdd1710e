// Package tolerance decides whether a cluster would keep committing without some of its members. The verdict, the zone predictions, the
// margin metrics, `status --can-stop` and the drills all use it. Its functions are pure, and identify members by [uiapi.Member.ID].
package tolerance

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// Answer says whether the remaining voters could elect a leader and commit. Only Yes approves a stop.
type Answer string

const (
	Yes     Answer = "yes"
	No      Answer = "no"
	Unknown Answer = "unknown" // evidence is missing, or the result depends on which voter has the longest log
)

// Result is an answer with its reason, which is a clause without a final period.
type Result struct {
	Answer Answer
	Reason string
}

// CanStop reports whether the cluster would keep committing without the given members.
func CanStop(r *diagrpc.Report, ids ...string) Result {
	s := &r.Status
	if len(s.Links) < len(s.Members)*(len(s.Members)-1) {
		return Result{Unknown, "the members do not report their links: use the quorumctl of their release"}
	}
	for _, f := range r.Findings {
		if f.Rule == "split-cluster" || f.Rule == "membership-change" { // these leave open who the voters are
			return Result{Unknown, "`quorumctl doctor` reports the problem " + f.Rule}
		}
	}
	switch certain := newGraph(s, ids, proven); {
	case certain.commits():
		return Result{Yes, "a quorum of other voters keeps up"}
	case certain.leader < 0:
		return Result{Unknown, "the cluster has no leader that responds"}
	case newGraph(s, ids, possible).hasCandidate():
		return Result{Unknown, explain(s, ids, certain)}
	default:
		return Result{No, explain(s, ids, certain)}
	}
}

// Margin returns how many voters may fail in addition to the given members, whichever voters those are. It is negative unless the cluster
// is known to commit without the given members.
func Margin(s *uiapi.ClusterStatus, ids ...string) int { return newGraph(s, ids, proven).margin(0) }

// explain names the voters and links that a quorum lacks.
func explain(s *uiapi.ClusterStatus, stopped []string, g graph) string {
	parts := []string{fmt.Sprintf("a quorum needs %d of %d voters, and %d would remain", g.quorum, g.configured, len(g.voters))}
	if len(g.voters) >= g.quorum {
		parts[0] = "the remaining voters are not known to have enough links to elect a leader"
	}
	for _, m := range s.Members {
		if m.Votes && !m.KeepsUp && !slices.Contains(stopped, m.ID) {
			parts = append(parts, m.Name+" "+cmp.Or(m.Unfit, "is not known to keep up"))
		}
	}
	for _, i := range g.voters {
		for _, j := range g.voters {
			switch from, to := s.Members[i], s.Members[j]; s.Links.Find(from.ID, to.ID).State {
			case uiapi.LinkDown:
				parts = append(parts, from.Name+" cannot connect to "+to.Name)
			case uiapi.LinkUnknown:
				parts = append(parts, "the link from "+from.Name+" to "+to.Name+" is not known to work")
			}
		}
	}
	return strings.Join(parts, "; ")
}
