package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/recovery"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// forceSurvey is how long --force-new-cluster looks for the other members, which may be restarting at the same moment.
const forceSurvey = 5 * time.Second

// surveyBeforeForce fails if the former cluster does not need a forced member.
func (p *preparation) surveyBeforeForce(ctx context.Context, cluster uint64, self apply.Member, peers []apply.Member) error {
	if len(peers) == 0 {
		return nil
	}
	p.Logger.Info("--force-new-cluster is set: checking that the other members are down", "for", forceSurvey)
	for deadline := time.Now().Add(forceSurvey); time.Now().Before(deadline); {
		if err := checkForce(cluster, self, poll(ctx, p.Prober, peers)); err != nil {
			return err
		}
		if err := sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	return nil
}

// forceOffered carries out --force-new-cluster on etcd's data, or on a restored member.
func (p *preparation) forceOffered(ctx context.Context, a *attempt) error {
	self := a.offer.voter(a.offer.MemberID)
	if err := p.surveyBeforeForce(ctx, a.offer.ClusterID, self, a.offer.peers()); err != nil {
		return err
	}
	return a.decideAlone(p.alone(self), true)
}

// forceOwn carries out --force-new-cluster on a QuorumKV member, whose files are in dir.
func (p *preparation) forceOwn(ctx context.Context, dir string) error {
	member := env.Sub(p.Files, dir)
	id, err := wal.LoadIdentity(member)
	if err != nil {
		return err
	}
	source, err := recovery.Open(member)
	if err != nil {
		return fmt.Errorf("--force-new-cluster: %w. Force another member, or restore a snapshot", err)
	}
	defer source.Close()
	if err := p.checkRecoverable(source.Plan(), dir); err != nil {
		return err
	}
	members := source.Members()
	self := members[slices.IndexFunc(members, func(m apply.Member) bool { return m.ID == id.MemberID })]
	if err := p.surveyBeforeForce(ctx, id.ClusterID, self, without(members, self.ID)); err != nil {
		return err
	}
	if err := p.requireSpace(source.Bytes() * 2); err != nil { // the copy passes through a snapshot file
		return err
	}
	d := Decision{
		Format: format, ClusterID: max(1, p.Rand.Uint64()), FormerClusterID: id.ClusterID, Forced: true, Winner: self.ID,
		Members: []apply.Member{p.alone(self)}, Base: Position{Term: source.Plan().Term, Index: source.Plan().Index},
	}
	build := func(to env.FS) error {
		if err := storeDecision(to, d); err != nil {
			return err
		}
		cluster := d.cluster()
		_, err := source.Run(to, source.Plan().Token, recovery.Options{
			Backend: p.Backend, Rand: p.Rand, Cluster: &cluster, Copied: p.progress("copying the state", source.Bytes()),
		})
		return err
	}
	if dir == "" {
		err = p.disk.replaceFlat(build)
	} else {
		err = p.disk.replaceNested(build)
	}
	if err != nil {
		return fmt.Errorf("--force-new-cluster: %w", err)
	}
	p.Logger.Warn("the files from before --force-new-cluster are kept. Delete them when the cluster works",
		"directory", p.path(datadir.Etcd+"/"+formerMember)+"*")
	return nil
}

// checkRecoverable refuses directories for which an operator has to accept a loss explicitly.
func (p *preparation) checkRecoverable(plan recovery.Plan, dir string) error {
	var problem error
	switch {
	case plan.Damaged != nil:
		problem = fmt.Errorf("its WAL is corrupt (%s)", plan.Reason)
	case plan.Removed:
		problem = errors.New("this member was removed from its cluster")
	case plan.Refused != "":
		problem = fmt.Errorf("other members have refused it (%s)", plan.Refused)
	case dir == "" && !isLink(p.path(datadir.WAL)) && isMountPoint(p.path(datadir.WAL)):
		problem = errors.New("its WAL directory is a mount point, which cannot be moved")
	default:
		return nil
	}
	return fmt.Errorf("%w: --force-new-cluster cannot use %s, because %w. Force another member, or run `quorumctl recover %s --plan`. "+
		"Nothing was changed", ErrRefused, p.DataDir, problem, p.DataDir)
}
