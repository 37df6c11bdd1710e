package drill

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/internal/zones"
)

// settleLimit covers the first waiting period of the leader placement.
const settleLimit = 10 * time.Second

// placement has the zone and the leader priority of each member, and the cluster's prediction for each zone.
type placement struct {
	zones      []string
	priorities []uint32
	predicted  []zones.Zone
	complete   bool // all voters kept up when the prediction was made
}

func (p placement) membersIn(zones ...string) (members []int) {
	for i, z := range p.zones {
		if slices.Contains(zones, z) {
			members = append(members, i)
		}
	}
	return members
}

// prefers reports whether member a has a higher priority than member b. An index of -1 means that there is no leader.
func (p placement) prefers(a, b int) bool {
	return a >= 0 && b >= 0 && len(p.priorities) > 0 && p.priorities[a] > p.priorities[b]
}

// readSettings asks every member, because their election timeouts can differ. It reports whether the placement is complete.
func (r *run) readSettings(ctx context.Context) bool {
	r.etcd = r.external()
	r.placement = placement{zones: make([]string, len(r.members)), priorities: make([]uint32, len(r.members))}
	for i := range r.members {
		limit := r.askTimeout()
		if r.election == 0 {
			limit = max(limit, firstReportLimit)
		}
		report, err := r.diagnose(ctx, i, limit)
		r.etcd = r.etcd && status.Code(err) == codes.Unimplemented
		if err != nil {
			continue
		}
		r.election = max(r.election, time.Duration(report.ElectionTimeout)*time.Millisecond)
		if s := &report.Status; s.Zones != nil || slices.ContainsFunc(s.Members, func(m uiapi.Member) bool { return m.Priority != nil }) {
			r.placement.read(s, r.members)
		}
	}
	r.election = cmp.Or(r.election, r.options.Election)
	return r.placement.complete
}

// firstReportLimit is generous, because a report takes several round trips between the members, and the first one has the election
// timeout by which the drill scales its other timeouts.
const firstReportLimit = time.Minute

func (r *run) diagnose(ctx context.Context, i int, limit time.Duration) (*diagrpc.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return diagrpc.Diagnose(ctx, r.client(i).ActiveConnection(), &diagrpc.DiagnoseRequest{Quick: true})
}

func (r *run) noteSettings() {
	if r.etcd {
		r.show.say("the members are etcd: status and linearizable reads are checked, but the links between members are not")
		r.note("The members are etcd, so the preflight did not check the links between them, and the only threshold for a duration is the write gap in the whole run.")
	}
	if r.election > time.Second {
		r.note("Fault lengths and thresholds are scaled to the election timeout of %v.", r.election)
	}
}

func (p *placement) read(s *uiapi.ClusterStatus, members []Member) {
	if p.complete {
		return
	}
	p.predicted, p.complete = s.Zones, !slices.ContainsFunc(s.Members, func(m uiapi.Member) bool { return m.Votes && !m.KeepsUp })
	for _, m := range s.Members {
		i := slices.IndexFunc(members, func(own Member) bool { return display.ID(own.ID) == m.ID })
		if i < 0 {
			continue
		}
		if p.zones[i] = m.Zone; m.Priority != nil {
			p.priorities[i] = *m.Priority
		}
	}
}

// awaitPlacement lets a pending transfer to a preferred voter finish, as in a new cluster, and returns the leader. A leader that stays
// longer is left alone, because an operator may have chosen it.
func (r *run) awaitPlacement(ctx context.Context) (leader int) {
	_ = until(ctx, r.scaled(settleLimit), "a preferred leader", func() bool {
		leader = r.leads(-1)
		return leader >= 0 && !slices.ContainsFunc(r.voters(), func(i int) bool { return r.placement.prefers(i, leader) })
	})
	return leader
}

// restoreLeader returns leadership to the first leader if that has a higher priority. Killing that member
// lengthens its waiting period to as much as half an hour.
func (r *run) restoreLeader(ctx context.Context, first int) {
	leader := r.leads(-1)
	if !r.placement.prefers(first, leader) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, r.askTimeout())
	defer cancel()
	if _, err := r.client(leader).MoveLeader(ctx, r.id(first)); err != nil {
		r.note("Leadership could not be returned to %s: %v. It returns by itself within 30 minutes.", r.name(first), err)
	}
}
