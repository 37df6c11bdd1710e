package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/ownership"
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/server/joining"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// Report is the result of [DryRun]. Further warnings go to the logger, as in a real start.
type Report struct {
	takeover.Report
	// Action says what a start would do.
	Action string
}

// DryRun makes the decision of [Start] and the checks of its action. It changes nothing. running is set if etcd or a member is running on
// the directory. Ports.Peers may be empty; otherwise the dry run responds there to members that call back.
func DryRun(ctx context.Context, c Config, running bool) (r Report) {
	s := newStarter(c, func(d ownership.Dir) error { return d.Preview(running) })
	s.Takeover.Publish = func(takeover.Status) {}
	defer s.lobby.close()
	p := s.inspect()
	plan, err := p.decide(ctx)
	if err != nil {
		plan = refuse(err)
	}
	// A real start would fail at the lock. The decision assumes that it has the lock, and would take the directory for a copy.
	if running && (p.Addresses != nil && p.Addresses.Advertised == taken || p.Occupant != nil && p.Occupant.Member == p.dir.Owner.ID) {
		plan = refuse(fmt.Errorf("data-dir %s is in use by the running member at %s, but the flags place %s elsewhere. Check --data-dir. To "+
			"check a move, stop that member first", c.DataDir, commas(p.dir.Owner.peerURLs()), c.Name))
	}
	s.logWarnings(plan)
	r.Problems = plan.Problems
	switch o := p.dir.Owner; plan.Action {
	case Refuse:
		r.Action = "refuse to start"
	case Wait:
		r.Action = "wait, and not serve"
	case Restart:
		r.NeedsPeers = slices.ContainsFunc(o.Members, func(m apply.Member) bool { return m.ID != o.ID && !m.Learner })
		r.Action = fmt.Sprintf("restart member %x of cluster %x, which has %s", o.ID, o.Cluster, display.Count(len(o.Members), "member"))
		r.Facts = append(r.Facts, "the WAL and the state file were not checked; `quorumctl check files` checks a stopped member")
		if len(o.peerURLs()) == 0 {
			r.Problems = append(r.Problems, errors.New("this member was removed from its cluster, and would stop at once"))
		}
	case Force:
		r.Action = fmt.Sprintf("force a new single-member cluster from the data of member %x of cluster %x", o.ID, o.Cluster)
		if running {
			r.add(errors.New("the member is running, so its files cannot be checked for --force-new-cluster. Stop it, and repeat the dry run"))
		} else {
			r.add(p.dir.CheckForce(ctx))
		}
	case TakeOver:
		r.Report, r.Action = takeover.Check(ctx, s.Takeover), "take over etcd's data"
		if p.dir.Layout == datadir.Switching {
			r.Action = "finish an interrupted takeover, restore or --force-new-cluster"
		} else if c.Force {
			r.Action = "force a new single-member cluster from etcd's data"
		}
	default:
		r.NeedsPeers = plan.Action != Bootstrap || s.namesOthers()
		s.previewNewMember(ctx, plan.Action, &r)
	}
	if !p.dir.needsTakeover() && p.dir.Unusable == nil {
		r.add(p.dir.CheckAccess())
	}
	return r
}

// previewNewMember asks the other members what they would do with a member that has an empty directory.
func (s *starter) previewNewMember(ctx context.Context, action Action, r *Report) {
	bootstrap := "bootstrap a new, EMPTY cluster with " + display.Count(len(s.InitialCluster), "member")
	if action == Bootstrap && !s.namesOthers() {
		r.Action = bootstrap
		return
	}
	found, err := s.joiner(action).Preview(ctx)
	_, refused := errors.AsType[*joining.Refused](err)
	switch {
	case action == Bootstrap:
		if r.Action = bootstrap; refused {
			r.add(err)
		} else if err == nil && found.ID != s.Initial().Cluster {
			r.add(fmt.Errorf("cluster %x is running, and expects a member at this peer URL. To join it, set --initial-cluster-state existing", found.ID))
		} else if err != nil {
			r.Facts = append(r.Facts, "no working cluster responded, so the other members were not checked: "+err.Error())
		}
	case err == nil && found.New:
		r.Action = bootstrap
	case err == nil:
		r.Action = fmt.Sprintf("join cluster %x as a new member", found.ID)
	case s.auto() && !refused:
		r.Action = "wait for the other members, and then join their cluster or " + bootstrap
		r.Warnings = append(r.Warnings, err.Error())
	default:
		r.Action = "join a running cluster as a new member"
		r.add(s.explainJoin(err))
	}
}

func (r *Report) add(err error) {
	if err != nil {
		r.Problems = append(r.Problems, err)
	}
}
