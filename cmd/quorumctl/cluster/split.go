package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// Endpoints are split if they have different cluster IDs, or if they serve linearizable reads under different leaders. The second case is
// a first member that lost its data directory and bootstrapped again: it has the cluster ID and the member ID that it had before.

// observation is the status that an endpoint returned, nil if it returned none.
type observation struct {
	endpoint string
	status   *pb.StatusResponse
}

func (o observation) clusterID() uint64 { return o.status.GetHeader().GetClusterId() }

func (o observation) cluster() string { return fmt.Sprintf("cluster ID %x", o.clusterID()) }

func (o observation) leader() string {
	return fmt.Sprintf("leader %x in term %d", o.status.GetLeader(), o.status.GetRaftTerm())
}

// side is a group of endpoints that agree with each other.
type side struct {
	reports   string // their cluster ID, or their leader and term
	endpoints []string
	members   []uint64 // fewer than endpoints if a member has several client URLs
	hasLeader bool
}

// compareSides orders sides by how likely they are the real cluster: first those with a leader, then by size.
func compareSides(a, b side) int {
	switch {
	case a.hasLeader == b.hasLeader:
		return len(b.members) - len(a.members)
	case a.hasLeader:
		return -1
	}
	return 1
}

func groupBy(all []observation, reports func(observation) string) (sides []side) {
	for _, o := range all {
		i := slices.IndexFunc(sides, func(s side) bool { return s.reports == reports(o) })
		if i < 0 {
			i, sides = len(sides), append(sides, side{reports: reports(o)})
		}
		s := &sides[i]
		s.hasLeader = s.hasLeader || o.status.GetLeader() != 0
		if !slices.Contains(s.endpoints, o.endpoint) {
			s.endpoints = append(s.endpoints, o.endpoint)
		}
		if id := o.status.GetHeader().GetMemberId(); !slices.Contains(s.members, id) {
			s.members = append(s.members, id)
		}
	}
	return sides
}

// split describes endpoints that are not one cluster.
type split struct {
	what  string // "cluster IDs" or "leaders"
	cause string
	sides []side // at least two, in the order of compareSides
}

func newSplit(what, cause string, sides []side) *split {
	slices.SortStableFunc(sides, compareSides)
	return &split{what: what, cause: cause, sides: sides}
}

// findSplit compares the statuses of the targets with each other and with the survey's other endpoints. It returns nil if they
// are one cluster.
func (s survey) findSplit(seen []observation) *split {
	seen = append(slices.Clone(seen), observe(s.briefly(), s.others, statusOf)...)
	seen = slices.DeleteFunc(seen, func(o observation) bool { return o.clusterID() == 0 })
	if sides := groupBy(seen, observation.cluster); len(sides) > 1 {
		return newSplit("cluster IDs", "--endpoints may name different clusters. Otherwise an old member still runs after a restore "+
			"or recovery, a member was restored or recovered on its own, or one was first started without --initial-cluster-state existing", sides)
	}
	seen = slices.DeleteFunc(seen, func(o observation) bool { return o.status.GetLeader() == 0 })
	if len(groupBy(seen, observation.leader)) < 2 {
		return nil
	}
	if sides := groupBy(confirmed(s.Settings, seen), observation.leader); len(sides) > 1 {
		return newSplit("leaders", "each side accepts writes (split brain). A member has probably lost its data directory and "+
			"bootstrapped a new cluster, or runs on a copy", sides)
	}
	return nil
}

// confirmed returns the observations that still hold after a linearizable read through their endpoint.
//
// In one cluster they all name the same leader. All reads start after the newest term was observed, so a quorum is in that term or a later
// one by then: an endpoint with an older term either fails its read, like a deposed leader, or learns of the newer term.
func confirmed(s connection.Settings, before []observation) []observation {
	var endpoints []string
	for _, o := range before {
		endpoints = append(endpoints, o.endpoint)
	}
	after := observe(s, endpoints, func(ctx context.Context, c *connection.Session) *pb.StatusResponse {
		if linearizableRead(ctx, c) != nil {
			return nil
		}
		return statusOf(ctx, c)
	})
	return slices.DeleteFunc(after, func(a observation) bool {
		return !slices.ContainsFunc(before, func(b observation) bool { return b.endpoint == a.endpoint && b.leader() == a.leader() })
	})
}

// statusQuery returns the status of a session's endpoint, or nil.
type statusQuery func(context.Context, *connection.Session) *pb.StatusResponse

// observe queries all endpoints concurrently, and leaves out those for which query returns nil.
func observe(s connection.Settings, endpoints []string, query statusQuery) []observation {
	all := make([]observation, len(endpoints))
	var queries sync.WaitGroup
	for i, ep := range endpoints {
		queries.Go(func() { all[i] = observeOne(s, ep, query) })
	}
	queries.Wait()
	return slices.DeleteFunc(all, func(o observation) bool { return o.status == nil })
}

func observeOne(s connection.Settings, endpoint string, query statusQuery) observation {
	o := observation{endpoint: endpoint}
	_ = ask(s, endpoint, func(ctx context.Context, c *connection.Session) error {
		o.status = query(ctx, c)
		return nil
	})
	return o
}

// statusOf returns the status of a session's only endpoint, or nil. It does not wait for an endpoint that refuses connections.
func statusOf(ctx context.Context, c *connection.Session) *pb.StatusResponse {
	status, err := pb.NewMaintenanceClient(c.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return nil
	}
	return status
}

// outlier says what is wrong with an endpoint that is not on the first side. If two sides tie for that place, all endpoints are outliers.
// The text has no comma, which separates the columns of `endpoint status`.
func (s *split) outlier(endpoint string) (problem string, ok bool) {
	if s == nil {
		return "", false
	}
	i := slices.IndexFunc(s.sides, func(s side) bool { return slices.Contains(s.endpoints, endpoint) })
	if i < 0 || i == 0 && compareSides(s.sides[0], s.sides[1]) < 0 {
		return "", false
	}
	other := s.sides[0]
	if i == 0 {
		other = s.sides[1]
	}
	return fmt.Sprintf("split cluster: this endpoint reports %s but %s reports %s", s.sides[i].reports, other.endpoints[0], other.reports), true
}

// report is the error of a command that found the split. hints are about the command's other failures.
func (s *split) report(hints []string) *exit.Error {
	var sides []string
	for _, side := range s.sides {
		sides = append(sides, side.reports+" at "+strings.Join(side.endpoints, ", "))
	}
	f := exit.Errorf(exit.Failure, "split cluster: the endpoints report %d %s: %s", len(s.sides), s.what, strings.Join(sides, "; ")).
		Hint("%s", s.cause).
		Hint("stop the member that does not belong, move its data directory away, and start it with --join <URL of a good member>; " +
			"add --replace if `quorumctl member list` on the good side lists it. Writes that it accepted exist only in that directory")
	f.Hints = append(f.Hints, hints...)
	return f
}
