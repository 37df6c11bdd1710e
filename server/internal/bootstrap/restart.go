package bootstrap

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/transport"
)

// Once there is data, the directory says which member starts, because members may have been added, removed and moved since the flags were
// written. Flags that place this member where the cluster has another member, or none, are still refused: they are most likely meant for
// another directory. The directory may be out of date, so the other members are asked before a refusal.

// ReplaceAdvice is the remedy for a data directory that cannot be used in its cluster. The directory may have the only copy of some writes.
const ReplaceAdvice = "move this data directory aside and start once with --join URL-OF-ANOTHER-MEMBER --replace"

var restart = Plan{Action: Restart}

// restartCheck compares the flags with the member to which the directory belongs.
type restartCheck struct {
	flags Flags
	*Owner
	Evidence
}

func decideRestart(f Flags, d Directory, e Evidence) Plan {
	c := restartCheck{f, d.Owner, e}
	switch {
	case e.Fence == nil:
		return ask(askFence)
	case e.Fence.Err != nil:
		return refuse(e.Fence.Err)
	case c.Refused != nil:
		return refuse(c.Refused)
	case len(c.peerURLs()) == 0:
		return restart // the member was removed, and the node will say so
	case e.Addresses == nil:
		return ask(askAddresses)
	case d.Decision != nil: // after a takeover or --force-new-cluster, the bootstrap flags describe the former cluster
		return c.moved()
	}
	alone := restart
	if len(c.Members) == 1 && f.namesOthers() {
		if alone = c.checkAlone(); alone.Action != Restart {
			return alone
		}
	}
	plan := c.checkAddress()
	if plan.Action != Restart {
		return plan
	}
	plan.Warnings = slices.Concat(alone.Warnings, plan.Warnings)
	for _, m := range e.Addresses.Strangers {
		plan = plan.warn("--initial-cluster names a member that the cluster does not have: the flag applies only at bootstrap. To add a "+
			"member, start it with --join", "name", m.Name, "peer-urls", commas(m.PeerURLs))
	}
	return plan
}

// checkAlone refuses a single-member cluster if the other members in the flags run without it. They may also be gone, or be about to join it,
// as after a restore in Kubernetes.
func (c restartCheck) checkAlone() Plan {
	switch running := c.NamedCluster; {
	case c.restoredAlone() && !c.flags.joins(): // the flags describe the cluster before the restore, which may still run
		return refuse(fmt.Errorf("%w: data-dir %s holds a single-member cluster created by quorumctl, but --initial-cluster lists %d members. "+
			"Start it without --initial-cluster; to create directories for several members, use `quorumctl snapshot restore --initial-cluster`",
			ErrOtherFlags, c.flags.DataDir, len(c.flags.InitialCluster)))
	case running == nil:
		return ask(askNamedCluster)
	case running.Cluster == 0 && len(c.Fence.Clusters) > 0:
		return restart // the flags may name former members, which the survey of the recovery has counted
	case running.Withheld && (c.NeverRan || c.flags.Replace):
		return refuse(fmt.Errorf("%w: data-dir %s holds a single-member cluster, but the other members that the flags name run as a cluster "+
			"without it. To join them, move the directory aside and add this member. To run a separate cluster, start without "+
			"--initial-cluster and --join", ErrOtherFlags, c.flags.DataDir))
	case len(running.Unidentified) > 0:
		return refuse(fmt.Errorf("%w: data-dir %s holds a single-member cluster, but the flags name other members, and %s. %s. To run a "+
			"separate cluster, start without --initial-cluster and --join",
			ErrOtherFlags, c.flags.DataDir, strings.Join(running.Unidentified, "; "), takeover.UnidentifiedAdvice))
	case running.Cluster == 0:
		return restart
	case running.Cluster == c.Cluster && running.Place == own:
		return restart // the list in the directory is out of date, and the peers decide whether they accept it
	case running.Cluster == c.Cluster:
		return c.copyOfRunning()
	case running.Place != nobodys || c.NeverRan || c.flags.Replace:
		return refuse(fmt.Errorf("%w: %w", ErrOtherFlags, c.flags.separateCluster(c.Cluster, running.Cluster)))
	default: // the addresses in the flags may belong to an unrelated cluster by now
		return restart.warn("this member runs as a separate cluster, and does not join the one that its flags name. To join, stop it and move "+
			"its data directory aside", "data-dir", c.flags.DataDir, "cluster-id", display.PaddedID(c.Cluster),
			"other-cluster-id", display.PaddedID(running.Cluster))
	}
}

// claim returns where the flags put this member, and whether the cluster must confirm a new address. Flags that name no other member are the
// documented way to move one.
func (c restartCheck) claim() (urls []string, at place, confirm bool) {
	f, a := c.flags, c.Addresses
	if f.namesOthers() && !f.joins() && f.entry() != nil && a.Entry != own && a.Entry != former {
		return f.entry(), a.Entry, true
	}
	return f.AdvertisePeerURLs, a.Advertised, f.namesOthers() && f.joins() && len(c.Members) > 1
}

// checkAddress refuses flags that put the member at a peer URL which is not its own, unless it has moved there.
func (c restartCheck) checkAddress() Plan {
	urls, at, confirm := c.claim()
	switch hasPeers := len(c.Members) > 1; {
	case at == own:
		return restart
	case at == former:
		return c.moved()
	case hasPeers && c.Occupant == nil:
		return ask(askOccupant)
	case hasPeers && c.Occupant.Member == c.ID:
		return c.copyOfRunning()
	case hasPeers && c.Occupant.Self && (at != taken || !confirm):
		return restart // the flags have another name for the same address
	case at != taken && !confirm:
		return c.moved()
	case c.OwnCluster == nil:
		return ask(askOwnCluster)
	}
	// There is no response if the quorum needs this member, or if authentication is on and the cluster does not list the new URLs.
	responded := c.OwnCluster.Cluster != 0
	if responded {
		at = c.OwnCluster.Place
	}
	switch {
	case at == own:
		return restart // `member update` ran while this member was stopped
	case at != taken && (!confirm || c.flags.joins() && c.OwnCluster.SameName):
		return c.moved()
	}
	return refuse(c.misplaced(urls, at, responded || c.OwnCluster.Withheld))
}

// moved restarts the member, with a warning if other members, present or future, look for it at another address than it advertises.
func (c restartCheck) moved() Plan {
	listed, now := commas(c.peerURLs()), c.flags.AdvertisePeerURLs
	samePort := slices.ContainsFunc(c.flags.ListenPeerURLs, func(listen string) bool {
		u, err := url.Parse(listen)
		return err == nil && strings.Contains(listed+",", ":"+u.Port()+",")
	})
	switch {
	case c.Addresses.Advertised == own,
		slices.ContainsFunc(now, isPortZero),                 // the member updates its URL itself
		samePort && slices.ContainsFunc(now, transport.Near): // the advertised URL is a default
		return restart
	case c.Addresses.Advertised == taken:
		return restart.warn("this member advertises the peer URL of another member: check that --data-dir is the right directory",
			"peer-url", listed, "initial-advertise-peer-urls", commas(now))
	case len(c.Members) == 1:
		return restart.warn("the cluster lists this member at a different peer URL, which new members would try to connect to. "+
			"Before you add a member, run "+c.update(now), "peer-url", listed, "initial-advertise-peer-urls", commas(now))
	}
	return restart.warn("the cluster lists this member at different peer URLs: listen on those URLs, or update them with "+c.update(now)+
		". The update needs a quorum: if all members have moved, see `quorumctl recover --help`",
		"peer-url", listed, "listen-peer-urls", commas(c.flags.ListenPeerURLs))
}

func (c restartCheck) copyOfRunning() Plan {
	return refuse(fmt.Errorf("%w: data-dir %s is a copy of the directory of member %x at %s, and that member's cluster is running. To add a "+
		"new member, move the copy aside and start with --join. To move the member, stop it first",
		ErrOtherFlags, c.flags.DataDir, c.ID, commas(c.peerURLs())))
}

// misplaced is the refusal of flags that put the member at urls.
func (c restartCheck) misplaced(urls []string, at place, responded bool) error {
	f := c.flags
	facts := fmt.Sprintf("data-dir %s belongs to the member at %s, but the flags place %s at %s", f.DataDir, commas(c.peerURLs()), f.Name, commas(urls))
	switch {
	case at == taken:
		return fmt.Errorf("%w: %s, which is the URL of another member. Start %s with its own directory, never with an empty one",
			raftnode.ErrForeignData, facts, f.Name)
	case responded:
		return fmt.Errorf("%w: %s, where the cluster has no member. If the member has moved there, run %s and start it again. If this is a new "+
			"member on a cloned disk, move the directory aside and start with --join. Otherwise start it with its own directory",
			ErrOtherFlags, facts, c.update(urls))
	}
	return fmt.Errorf("%w: %s, and no quorum of the other members confirmed a move. If only this member has moved, start it without "+
		"--initial-cluster and --join, then run %s. If all members have moved, return them to their old addresses, or run `quorumctl recover "+
		"%s --plan` on one and let the others join it. Otherwise start it with its own directory", ErrOtherFlags, facts, c.update(urls),
		shellword.Quote(f.DataDir))
}

// update is the command that tells the cluster where the member is.
func (c restartCheck) update(urls []string) string {
	return fmt.Sprintf("`quorumctl member update %x --peer-urls=%s`", c.ID, shellword.Quote(commas(urls)))
}

// separateCluster is the refusal of a single-member cluster whose flags make it a member of another cluster.
func (f Flags) separateCluster(own, other uint64) error {
	return fmt.Errorf("data directory %s holds a separate single-member cluster (%x), but the other members that the flags name run as "+
		"cluster %x. The directory may hold the only copy of its writes. To rejoin the others, move it aside and start once with "+
		"--join URL-OF-ANOTHER-MEMBER --replace. A snapshot cannot restore one member of a running cluster. To run the separate cluster, start "+
		"it without --initial-cluster and --join", f.DataDir, own, other)
}

// ExplainReplace starts the refusal of a data directory with the reason why --replace had no effect.
func (f Flags) ExplainReplace(err error) error {
	if !f.Replace || !errors.Is(err, raftnode.ErrDisowned) && !errors.Is(err, ErrOtherFlags) && !errors.Is(err, raftnode.ErrForeignData) {
		return err
	}
	return fmt.Errorf("--replace is ignored because %s is not empty: to replace the member, move that directory aside first. %w", f.DataDir, err)
}
