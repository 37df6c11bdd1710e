package bootstrap

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// Action is what a start does.
type Action int

const (
	// Refuse ends the start with Plan.Problems, and changes nothing.
	Refuse Action = iota
	// Ask needs the answer to Plan.Question.
	Ask
	// Wait repeats Plan.Question until its answer has changed. Plan.Problems has the reason.
	Wait
	// Restart starts the member to which the directory belongs.
	Restart
	// Bootstrap creates a member of a new, empty cluster.
	Bootstrap
	// Join creates a member of a running cluster.
	Join
	// BootstrapOrJoin bootstraps if all members of --initial-cluster agree that there is no cluster yet, and joins otherwise.
	BootstrapOrJoin
	// TakeOver converts etcd's data, or finishes an interrupted takeover, restore or --force-new-cluster.
	TakeOver
	// Force makes a QuorumKV member the only member of a new cluster.
	Force
)

// Plan is the result of [Decide].
type Plan struct {
	Action   Action
	Question Question
	Problems []error
	Warnings []Warning
}

// Warning is a line for the server log.
type Warning struct {
	Message string
	Fields  []any
}

func ask(q Question) Plan           { return Plan{Action: Ask, Question: q} }
func refuse(problems ...error) Plan { return Plan{Action: Refuse, Problems: problems} }

// warn returns the plan with one more warning.
func (p Plan) warn(message string, fields ...any) Plan {
	p.Warnings = append(slices.Clip(p.Warnings), Warning{message, fields})
	return p
}

// Decide returns how a member starts, or what has to be found out first. It has no side effects.
func Decide(f Flags, d Directory, e Evidence) Plan {
	switch {
	case d.Unusable != nil:
		return refuse(d.Unusable)
	case d.needsTakeover():
		return Plan{Action: TakeOver}
	case d.Owner == nil:
		return decideNew(f, d, e)
	case f.Force && !d.Forced:
		return Plan{Action: Force}
	}
	plan := decideRestart(f, d, e)
	if plan.Action == Refuse {
		plan.Problems[0] = f.ExplainReplace(plan.Problems[0])
	}
	if f.Force {
		return plan.warn("--force-new-cluster has no effect, because the previous start had it too. Remove the flag. To force a new cluster "+
			"again, delete this file", "file", d.ForcedFile())
	}
	return plan
}

// decideNew decides for a directory without data.
func decideNew(f Flags, d Directory, e Evidence) Plan {
	if e.NewMember == nil {
		return ask(askNewMember)
	}
	misplaced := misplacedData(f, d)
	if !f.joins() {
		return decideBootstrap(f, e, misplaced)
	}
	self, mayBootstrap := slices.IndexFunc(f.Join, f.isOwnURL), f.auto() && f.entry() != nil
	switch {
	case e.NewMember.Err != nil:
		return refuse(e.NewMember.Err)
	case self >= 0:
		return refuse(flagError("join", "%s is this member's own URL: specify another member. The first member of a cluster starts without "+
			"--join", f.Join[self]))
	case mayBootstrap && misplaced == nil:
		return Plan{Action: BootstrapOrJoin}
	case mayBootstrap && e.NamedCluster == nil:
		return ask(askNamedCluster)
	case mayBootstrap && e.NamedCluster.Cluster == 0: // joining a running cluster would lose nothing
		return refuse(misplaced)
	case len(f.Join) == 0 && len(f.otherPeerURLs()) == 0:
		return refuse(flagError("initial-cluster-state", "existing: --initial-cluster must list at least one other member to contact; "+
			"alternatively, use --join"))
	}
	return Plan{Action: Join}
}

// decideBootstrap decides for an empty directory whose flags describe a new cluster.
func decideBootstrap(f Flags, e Evidence, misplaced error) Plan {
	switch {
	case e.NewMember.Err != nil || misplaced != nil:
		return refuse(slices.DeleteFunc([]error{e.NewMember.Err, misplaced}, func(err error) bool { return err == nil })...)
	case f.namesOthers() && e.Etcd == nil:
		return ask(askEtcd)
	case f.namesOthers() && len(*e.Etcd) > 0: // etcd never calls this member in a way that the guard would understand
		return Plan{Action: Wait, Question: askEtcd, Problems: []error{fmt.Errorf("data-dir %s has no data, but other members have etcd's "+
			"data: %s. No empty cluster is bootstrapped beside them. To take over from etcd, set --data-dir to etcd's directory. To bootstrap "+
			"an empty cluster, stop those members", f.DataDir, strings.Join(*e.Etcd, "; "))}}
	case f.Force: // etcd bootstraps too, and installers rely on that
		return Plan{Action: Bootstrap}.warn("--force-new-cluster is set, but the data directory has no data, so the new cluster is empty",
			"data-dir", f.DataDir)
	}
	return Plan{Action: Bootstrap}
}

// misplacedData is the refusal to bootstrap above other data directories, where an empty cluster would look like data loss.
func misplacedData(f Flags, d Directory) error {
	if len(d.Subdirectories) == 0 {
		return nil
	}
	likely := d.Subdirectories[max(0, slices.Index(d.Subdirectories, f.Name))]
	return flagError("data-dir", "%s has no data itself, but contains data directories (%s), so no new cluster is bootstrapped in it. Use this "+
		"member's directory, such as --data-dir %s, or move its contents up one level. To bootstrap an empty cluster, move them away",
		f.DataDir, strings.Join(d.Subdirectories, ", "), shellword.Quote(filepath.Join(f.DataDir, likely)))
}

// ErrOtherFlags says that the flags are meant for another data directory.
var ErrOtherFlags = errors.New("the flags do not match this member's data directory")
