package drill

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/internal/judge/survey"
)

// askLimit is how long a member may take to respond.
const askLimit = 3 * time.Second

// askTimeout is for the requests that the drill does not repeat. The first of them precede its knowledge of the election timeout.
func (r *run) askTimeout() time.Duration { return max(r.scaled(askLimit), r.options.CommandTimeout) }

// leaderError says that the members do not all follow one leader.
type leaderError string

func (e leaderError) Error() string { return string(e) }

// preflight refuses to drill a cluster that is not well: it would not be known what the drill did to it. It returns the
// store's revision.
func (r *run) preflight(ctx context.Context) (revision int64, err error) {
	r.show.phase("checking that the cluster is healthy")
	if r.scenario.NeedsProcesses && r.cluster.Processes() == nil {
		return 0, fmt.Errorf("%s kills or stops members, so it needs a temporary cluster: use --local 3", r.scenario.Name)
	}
	if r.scenario.AllEndpoints && r.options.Connector == nil {
		return 0, fmt.Errorf("%s needs a client with all endpoints: run this drill with quorumctl drill", r.scenario.Name)
	}
	if len(r.members) < 3 {
		return 0, fmt.Errorf("the cluster has %d members: a drill needs at least 3, so that the cluster tolerates a failure",
			len(r.members))
	}
	err = r.healthy(ctx)
	if _, changing := errors.AsType[leaderError](err); changing && pass(ctx, time.Second) == nil { // leadership may just be moving to a preferred voter
		err = r.healthy(ctx)
	}
	if err != nil {
		return 0, err
	}
	r.readSettings(ctx)
	if !r.external() {
		if err := r.acceptsRules(ctx); err != nil {
			return 0, err
		}
	}
	if err := r.leftovers(ctx); err != nil {
		return 0, err
	}
	if r.scenario.HeavyClients {
		if err := r.admitHeavyClients(ctx); err != nil {
			return 0, err
		}
	}
	if err := r.checkQuota(ctx); err != nil {
		return 0, err
	}
	r.noteSettings()
	if err := r.tolerates(ctx, r.eachVoter()...); err != nil {
		return 0, err
	}
	if r.scenario.Zones {
		rounds, err := r.planOutages(ctx)
		if err != nil {
			return 0, err
		}
		if r.defaultRounds {
			r.options.Rounds = rounds
			r.show.change(func(p *Progress) { p.Rounds, p.Expected = rounds, r.expected() }, "")
		}
	}
	return r.ask(ctx, 0)
}

// acceptsRules checks that the built-in faults can be injected.
func (r *run) acceptsRules(ctx context.Context) error {
	for i, m := range r.members {
		if err := r.setFaults(ctx, i, fault.Rules{}); err != nil {
			return fmt.Errorf("set faults on %s (%s): %w", m.Name, m.Endpoint, err)
		}
	}
	return r.steady(ctx)
}

// steady refuses a cluster whose members change: nobody would know which of them are a majority.
func (r *run) steady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.askTimeout())
	defer cancel()
	change, err := r.cluster.ComingChange(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("check for membership changes: %w", err)
	case change != "":
		return fmt.Errorf("a membership change is in progress: %s; try again in a moment", change)
	}
	return nil
}

// leftovers notes the keys of drills that were killed before they could clean up. Somebody else's drill may be under way, so
// they are left alone.
func (r *run) leftovers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.askTimeout())
	defer cancel()
	g, err := r.client(0).Get(ctx, Prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return unhealthy(r.members[0], err)
	}
	if g.Count > 0 {
		r.note("Other drills have left %s: if no other drill is running, remove them with quorumctl del --prefix %s.",
			display.Several(int(g.Count), "key", "keys"), Prefix)
	}
	return nil
}

// healthy checks that every member can carry the load: it follows the common leader, reports no error and serves reads.
func (r *run) healthy(ctx context.Context) error {
	var versions []string
	var learners []int
	result := r.judge(ctx, survey.Questions{Status: true})
	first := result.Witnesses[0]
	for i, m := range r.members {
		w := result.Witnesses[i]
		s := w.Status
		split, isOutlier := result.Split.Outlier(w.Endpoint)
		switch {
		case w.StatusErr != nil:
			return unhealthy(m, w.StatusErr)
		case isOutlier:
			return unhealthy(m, errors.New(split))
		case len(s.Errors) > 0:
			return unhealthy(m, errors.New(strings.Join(s.Errors, "; ")))
		case s.Leader == 0:
			return unhealthy(m, leaderError("the member has no leader"))
		case result.Split == nil && s.Leader != first.Status.Leader:
			return unhealthy(m, leaderError(fmt.Sprintf("its leader is %x, but the leader of %s is %x", s.Leader, r.name(0), first.Status.Leader)))
		case s.Header.MemberId != m.ID:
			return fmt.Errorf("%s leads to member %x instead of %s (%x): give --endpoints the members' own addresses, without a load balancer",
				m.Endpoint, s.Header.MemberId, m.Name, m.ID)
		}
		versions = append(versions, s.Version)
		if s.IsLearner {
			learners = append(learners, i)
		}
	}
	r.versions, r.learners, r.clusterID = versions, learners, first.Cluster()
	for i := range r.members {
		if _, err := r.ask(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

func unhealthy(m Member, err error) error {
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		return fmt.Errorf("%s (%s): %w; a drill needs a user with the root role", m.Name, m.Endpoint, err)
	}
	return fmt.Errorf("the cluster is not healthy: %s (%s): %w; a drill requires a healthy cluster", m.Name, m.Endpoint, err)
}

// maintenance uses the load's connection to a member, whereas the client's own methods dial for each call.
func (r *run) maintenance(i int) clientv3.Maintenance {
	c := r.client(i)
	return clientv3.NewMaintenanceFromMaintenanceClient(clientv3.RetryMaintenanceClient(c, c.ActiveConnection()), c)
}

func (r *run) status(ctx context.Context, i int) (*pb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, r.askTimeout())
	defer cancel()
	s, err := r.maintenance(i).Status(ctx, "")
	return (*pb.StatusResponse)(s), err
}

// ask makes a linearizable read and returns the store's revision.
func (r *run) ask(ctx context.Context, i int) (revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.askTimeout())
	defer cancel()
	g, err := r.client(i).Get(ctx, r.prefix)
	if err != nil {
		return 0, unhealthy(r.members[i], err)
	}
	return g.Header.Revision, nil
}
