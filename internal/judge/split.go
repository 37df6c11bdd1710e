package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// Split describes witnesses that are not one cluster.
type Split struct {
	What  string // what differs, in the plural, such as "cluster IDs"
	Cause string // a clause that names the likely causes
	Sides []Side // at least two; the likeliest to be the real cluster comes first
}

// Side is a group of endpoints that agree with each other.
type Side struct {
	Claim     string // such as their cluster ID; it has no comma
	Endpoints []string

	members   []uint64 // fewer than the endpoints if a member has several client URLs
	hasLeader bool
}

// Rejoin is the remedy for a split.
const Rejoin = "stop the member that does not belong, move its data directory away, and start it with --join <URL of a good member>; " +
	"add --replace if `quorumctl member list` on the good side lists it. Writes that it accepted exist only in that directory"

// Disputed reports whether witnesses of one cluster ID contradict each other in a way that an election or a restart would explain too.
// [Judge] then needs [Witness.Again], with a read that precedes the status.
func Disputed(witnesses []Witness) bool {
	witnesses = those(witnesses, Witness.identified)
	return len(groupBy(witnesses, clusterClaim)) == 1 && (len(byLeader(witnesses)) > 1 || len(byProcess(witnesses)) > 1)
}

func findSplit(witnesses []Witness) *Split {
	witnesses = those(witnesses, Witness.identified)
	// All second reads began after the newest term was observed, so a quorum was in that term or a later one by then. In one cluster, a member
	// with an older term therefore either fails its read, like a deposed leader, or learns of the newer term.
	sameLeader := func(w Witness) bool {
		return w.Again != nil && w.Again.completedRead() && leaderClaim(*w.Again) == leaderClaim(w)
	}
	sameProcess := func(w Witness) bool { return w.Again != nil && w.Again.Started == w.Started }
	for _, s := range []Split{
		{"cluster IDs", "--endpoints may name different clusters. Otherwise an old member still runs after a restore or recovery, a member was " +
			"restored or recovered on its own, or one was first started without --initial-cluster-state existing", groupBy(witnesses, clusterClaim)},
		{"leaders", "each side accepts writes (split brain). A member has probably lost its data directory and bootstrapped a new cluster, " +
			"or runs on a copy", byLeader(those(witnesses, sameLeader))},
		{"processes with one member ID", "several servers were started with the same --name and peer URL, such as the defaults, or on " +
			"copies of one data directory", byProcess(those(witnesses, sameProcess))},
		{"member lists", "a removed member is still running, or a member has lost its data directory and bootstrapped a new cluster",
			byMembership(witnesses)},
	} {
		if len(s.Sides) > 1 {
			slices.SortStableFunc(s.Sides, compareSides)
			return &s
		}
	}
	return nil
}

func clusterClaim(w Witness) string { return fmt.Sprintf("cluster ID %x", w.Cluster()) }

func leaderClaim(w Witness) string {
	return fmt.Sprintf("leader %x in term %d", w.Status.GetLeader(), w.Status.GetRaftTerm())
}

func byLeader(witnesses []Witness) []Side {
	return groupBy(those(witnesses, func(w Witness) bool { return w.Status.GetLeader() != 0 }), leaderClaim)
}

// byProcess returns the processes of the first member ID that has several.
func byProcess(witnesses []Witness) []Side {
	for _, first := range witnesses {
		sides := groupBy(those(witnesses, func(w Witness) bool { return w.Member() == first.Member() && w.Started != 0 }), func(w Witness) string {
			return fmt.Sprintf("member %x started at %s", w.Member(), time.UnixMilli(w.Started).UTC().Format("2006-01-02T15:04:05.000Z"))
		})
		if len(sides) > 1 {
			return sides
		}
	}
	return nil
}

// byMembership separates a leader from the members without a leader that it does not list. They cannot confirm a read, but they are the
// rest of the cluster if the leader has bootstrapped again.
func byMembership(witnesses []Witness) []Side {
	for _, leader := range those(witnesses, func(w Witness) bool { return w.Self().Leads }) {
		unlisted := func(w Witness) bool {
			return w.reportsNoLeader() && lists(w, leader) && !lists(leader, w)
		}
		if slices.ContainsFunc(witnesses, unlisted) {
			return groupBy(witnesses, func(w Witness) string {
				if unlisted(w) {
					return "membership in the cluster of " + leader.memberID()
				}
				return "a member list without the other side"
			})
		}
	}
	return nil
}

func lists(reporter, other Witness) bool {
	return slices.ContainsFunc(reporter.Report.Status.Members, func(m uiapi.Member) bool { return m.ID == other.memberID() })
}

func groupBy(witnesses []Witness, claim func(Witness) string) (sides []Side) {
	for _, w := range witnesses {
		i := slices.IndexFunc(sides, func(s Side) bool { return s.Claim == claim(w) })
		if i < 0 {
			i, sides = len(sides), append(sides, Side{Claim: claim(w)})
		}
		s := &sides[i]
		s.hasLeader = s.hasLeader || w.Status.GetLeader() != 0
		if !slices.Contains(s.Endpoints, w.Endpoint) {
			s.Endpoints = append(s.Endpoints, w.Endpoint)
		}
		if !slices.Contains(s.members, w.Member()) {
			s.members = append(s.members, w.Member())
		}
	}
	return sides
}

// compareSides puts the sides with a leader first, and then the larger ones.
func compareSides(a, b Side) int {
	switch {
	case a.hasLeader == b.hasLeader:
		return len(b.members) - len(a.members)
	case a.hasLeader:
		return -1
	}
	return 1
}

// sideOf returns -1 for an endpoint that is on no side.
func (s *Split) sideOf(endpoint string) int {
	return slices.IndexFunc(s.Sides, func(side Side) bool { return slices.Contains(side.Endpoints, endpoint) })
}

// together reports whether two witnesses are known to belong to one cluster. The split may be nil.
func (s *Split) together(a, b Witness) bool {
	if s == nil || a.Endpoint == b.Endpoint {
		return true
	}
	side := s.sideOf(a.Endpoint)
	return side >= 0 && side == s.sideOf(b.Endpoint)
}

// Outlier says what is wrong with an endpoint that is not on the first side. If two sides tie for that place, all their endpoints are
// outliers. The text has no comma, which separates the columns of `endpoint status`. The split may be nil.
func (s *Split) Outlier(endpoint string) (problem string, ok bool) {
	if s == nil {
		return "", false
	}
	i := s.sideOf(endpoint)
	if i < 0 || i == 0 && compareSides(s.Sides[0], s.Sides[1]) < 0 {
		return "", false
	}
	other := s.Sides[0]
	if i == 0 {
		other = s.Sides[1]
	}
	return fmt.Sprintf("split cluster: this endpoint reports %s but %s reports %s", s.Sides[i].Claim, other.Endpoints[0], other.Claim), true
}

// String names each side's claim and endpoints.
func (s *Split) String() string {
	text := fmt.Sprintf("the endpoints report %d %s: ", len(s.Sides), s.What)
	for i, side := range s.Sides {
		if i > 0 {
			text += "; "
		}
		text += side.Claim + " at " + strings.Join(side.Endpoints, ", ")
	}
	return text
}
