package tolerance

import (
	"slices"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// evidence selects the voters and links of a graph.
type evidence int

const (
	proven   evidence = iota // those that are known to work
	possible                 // also those that are not known to have failed
)

// graph has the working voters, and the links that work in both directions. Members are indexes into the status.
type graph struct {
	voters             []int
	linked             [][]bool // every member is linked to itself
	leader             int      // -1 without a leader's report, which alone shows who keeps up
	configured, quorum int      // numbers of voters
}

func newGraph(s *uiapi.ClusterStatus, stopped []string, e evidence) graph {
	dials := func(from, to uiapi.Member) bool {
		state := s.Links.Find(from.ID, to.ID).State // a status without links describes a layout
		return state != uiapi.LinkDown && (state != uiapi.LinkUnknown || e == possible)
	}
	g := graph{leader: slices.IndexFunc(s.Members, func(m uiapi.Member) bool { return m.Leads && m.Answers })}
	for i, m := range s.Members {
		g.linked = append(g.linked, make([]bool, len(s.Members)))
		if !m.Votes {
			continue
		}
		g.configured++
		if (m.KeepsUp || e == possible && !m.Failed) && !slices.Contains(stopped, m.ID) {
			g.voters = append(g.voters, i)
		}
		for j, peer := range s.Members {
			g.linked[i][j] = peer.Votes && dials(m, peer) && dials(peer, m)
		}
	}
	g.quorum = g.configured/2 + 1
	return g
}

// commits reports whether the voters are certain to have a leader that commits.
//
// A leader that keeps a quorum stays, because of pre-vote, and its followers need no links to each other. An election needs more: a voter
// rejects a candidate with a shorter log, and any voter's log may be the longest when the leader stops. So the center of a star may never
// win. A winner is certain exactly if there is a set of voters in which each reaches a quorum (a k-core), because the one with the longest
// log in that set gets their votes.
func (g graph) commits() bool {
	if g.leader < 0 {
		return false
	}
	if slices.Contains(g.voters, g.leader) && g.reachesQuorum(g.leader) {
		return true
	}
	for {
		i := slices.IndexFunc(g.voters, func(v int) bool { return !g.reachesQuorum(v) })
		if i < 0 {
			return len(g.voters) > 0
		}
		g = g.without(i)
	}
}

// hasCandidate reports whether some voter would win if it had the longest log.
func (g graph) hasCandidate() bool { return slices.ContainsFunc(g.voters, g.reachesQuorum) }

func (g graph) reachesQuorum(voter int) bool {
	reached := 0
	for _, peer := range g.voters {
		if g.linked[voter][peer] {
			reached++
		}
	}
	return reached >= g.quorum
}

// without removes g.voters[i].
func (g graph) without(i int) graph {
	g.voters = slices.Concat(g.voters[:i], g.voters[i+1:])
	return g
}

// margin tries the failure of every subset of g.voters[first:]. Followers with the same links are interchangeable, so it tries only one
// of them at each step, which keeps the search small unless many links are broken.
func (g graph) margin(first int) int {
	margin := len(g.voters) - g.quorum
	if !g.commits() {
		return min(margin, -1)
	}
	for i := first; i < len(g.voters) && margin > 0; i++ {
		v := g.voters[i]
		alike := func(tried int) bool { return tried != g.leader && slices.Equal(g.linked[tried], g.linked[v]) }
		if v == g.leader || !slices.ContainsFunc(g.voters[first:i], alike) {
			margin = min(margin, 1+g.without(i).margin(i))
		}
	}
	return margin
}
