package takeover

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/convert"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/founding"
	"github.com/quorumkv/quorumkv/storage/recovery"
)

// forceOffered carries out --force-new-cluster on etcd's data, or on a restored member.
func (p *preparation) forceOffered(ctx context.Context, a *attempt) error {
	former := a.offer.former()
	if err := p.survey(ctx, forcing, former); err != nil {
		return err
	}
	// A database without a WAL lists no voters, and lacks the latest writes.
	if mayLackWrites := former.HasOtherVoters() || len(a.offer.Voters) == 0; mayLackWrites && !p.ExactRevisions {
		a.claim = func(to env.FS, c founding.Cluster) (founding.Base, error) {
			return convert.ClaimRaised(to, c, p.Backend, p.raiseRevision)
		}
	}
	return a.decideAlone(p.alone(former.Self), true)
}

// raiseRevision returns the first revision of a forced cluster whose data ends at newest.
func (p *preparation) raiseRevision(newest int64) (int64, error) {
	revision, warning, err := convert.RaiseRevision(newest, time.Now())
	if err != nil {
		return 0, fmt.Errorf("--force-new-cluster: %w", err)
	}
	p.Logger.Info("this member may lack acknowledged writes, so the revision is raised and the history is compacted", "from", newest, "to", revision)
	if warning != "" {
		p.Logger.Warn(warning)
	}
	return revision, nil
}

// openForForce returns the member's data once it has passed all checks.
func (p *preparation) openForForce(ctx context.Context, dir string) (_ *recovery.Source, err error) {
	source, err := recovery.Open(env.Sub(p.Files, dir))
	if err != nil {
		return nil, fmt.Errorf("--force-new-cluster: %w. Force another member, or restore a snapshot", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, source.Close())
		}
	}()
	if err := p.checkRecoverable(source.Plan(), dir); err != nil {
		return nil, err
	}
	if err := p.survey(ctx, forcing, source.Former()); err != nil {
		return nil, err
	}
	return source, p.requireSpace(source.Bytes() * 2) // the copy passes through a snapshot file
}

// forceOwn carries out --force-new-cluster on a QuorumKV member, whose files are in dir.
func (p *preparation) forceOwn(ctx context.Context, dir string) error {
	source, err := p.openForForce(ctx, dir)
	if err != nil {
		return err
	}
	defer source.Close()
	former, plan := source.Former(), source.Plan()
	if plan.Fallback != "" {
		p.Logger.Warn("the current state is lost, so another state and the WAL are used; check the disk", "state", plan.Fallback)
	}
	if plan.LostFence != "" {
		p.Logger.Warn("the clusters that earlier recoveries replaced are no longer fenced", "reason", plan.LostFence)
	}
	d := Decision{
		Format: format, ClusterID: max(1, p.Rand.Uint64()), FormerClusterID: former.ClusterID, Forced: true, Winner: former.Self.ID,
		Members: []apply.Member{p.alone(former.Self)}, Base: Position{Term: plan.Term, Index: plan.Index},
	}
	o := recovery.Options{
		Backend: p.Backend, Rand: p.Rand, Cluster: new(d.cluster()), Surveyed: true, Copied: p.progress("copying the state", source.Bytes()),
	}
	if source.MayLackWrites() && !p.ExactRevisions {
		if o.Revision, err = p.raiseRevision(plan.Revision); err != nil {
			return err
		}
	}
	build := func(to env.FS) error {
		if err := storeDecision(to, d); err != nil {
			return err
		}
		_, err := source.Run(to, plan.Token, o)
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
	p.Logger.Warn("the files from before --force-new-cluster are kept. You can delete them once the cluster works and has a backup",
		"directory", p.path(datadir.Etcd+"/"+formerMember)+"*")
	return nil
}

// checkRecoverable refuses directories for which an operator has to accept a loss explicitly.
func (p *preparation) checkRecoverable(plan recovery.Plan, dir string) error {
	var problem error
	switch mounted := p.mountPointIn(dir); {
	case plan.Damaged != nil:
		problem = fmt.Errorf("its WAL is corrupt (%s)", plan.Reason)
	case plan.Removed:
		problem = errors.New("this member was removed from its cluster")
	case plan.Refused != "":
		problem = fmt.Errorf("other members have refused it (%s)", plan.Refused)
	case mounted == datadir.WAL:
		problem = errors.New("its WAL directory is a mount point, which cannot be moved")
	case mounted != "":
		problem = fmt.Errorf("%s is a mount point, which cannot be moved", p.path(path.Join(dir, mounted)))
	default:
		return nil
	}
	return fmt.Errorf("%w: --force-new-cluster cannot use %s, because %w. Force another member, or run `quorumctl recover %s --plan`. "+
		"Nothing was changed", ErrRefused, p.DataDir, problem, shellword.Quote(p.DataDir))
}

// mountPointIn returns the first of the member's directories that a replacement would have to move and that is a mount point, relative to
// dir, or "". A mount that moved with its parent would hide the new files after the next boot.
func (p *preparation) mountPointIn(dir string) string {
	names := []string{datadir.WAL, datadir.State, datadir.Snap}
	if dir != "" {
		names = append(names, ".")
	}
	for _, name := range names {
		if place := p.path(path.Join(dir, name)); !isLink(place) && env.IsMountPoint(place) {
			return name
		}
	}
	return ""
}
