package check

import (
	"fmt"
	"path"
	"slices"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// verdict is what a server does about damage when it starts, and what is left to do for the operator. This file is the
// one place that says so; it follows the table in the server's repair.
type verdict struct {
	start Start
	then  string
	next  []string
}

// initialIndex is where the log of a new cluster begins: such a log holds all that ever happened.
const initialIndex = 1

// startIt is the command that lets the server do its part.
func (c *checker) startIt() string {
	return fmt.Sprintf("start the member with its usual flags (quorumkv --data-dir %s ...), then check its disk for the cause", shellword.Quote(c.o.Dir))
}

// leaveIt is for damage that cannot be repaired under this member's id.
func (c *checker) leaveIt() []string {
	if c.alone() {
		return []string{"restore the cluster from a backup"}
	}
	return []string{
		"run quorumctl --endpoints OTHERS endpoint health. If the other members have a quorum, no data is lost: replace this member by " +
			"starting it with an empty data directory and --join URL-OF-ANOTHER-MEMBER --replace",
		"if quorum is lost: quorumctl recover DIR --plan, with the intact data directory of another member",
	}
}

// recoverIt is for a member that cannot go on by itself.
func (c *checker) recoverIt() []string {
	return []string{fmt.Sprintf("quorumctl recover %s --plan", shellword.Quote(c.o.Dir))}
}

func (c *checker) identityLost() verdict {
	next := append(c.leaveIt(), "if you have a copy of this member's directory, put back only its file identity instead")
	return verdict{Refuses, "the server does not start: its member ID and cluster ID are unknown", next}
}

func (c *checker) refusedByPeers() verdict {
	return verdict{Refuses, "the server does not start: it would serve as a second cluster", []string{
		"to rejoin the other members: stop the service, move this directory aside, and start once with --join URL-OF-ANOTHER-MEMBER --replace",
		"to keep it as a separate cluster: stop the members that refuse it, and delete the file " + path.Join(c.o.Dir, c.o.Subdir, datadir.Refused),
	}}
}

func (c *checker) votesLost() verdict {
	next := c.leaveIt()
	if c.alone() {
		next = c.recoverIt()
	}
	return verdict{Refuses, "the server does not start: its last vote is unknown, so it might vote twice in one term", next}
}

func (c *checker) copyDamaged() verdict {
	return verdict{Repairs, "the server rewrites the corrupt copy from the intact one", []string{c.startIt()}}
}

// entriesDamaged judges entries that cannot be read.
func (c *checker) entriesDamaged() verdict {
	switch {
	case c.stateHasDamaged():
		return verdict{Repairs, fmt.Sprintf("the server rewrites the WAL without the corrupt entries, which the state (applied index "+
			"%d) already contains",
			c.applied.index), []string{c.startIt()}}
	case c.alone():
		return verdict{Refuses, "the server does not start: no other member has the entries", c.recoverIt()}
	}
	return verdict{Repairs, "the server fetches the entries from its peers, and takes part in the cluster again once it has them",
		[]string{c.startIt(), fmt.Sprintf("if quorum is lost, so that the entries cannot be fetched: quorumctl "+
			"recover %s --plan", shellword.Quote(c.o.Dir))}}
}

// stateHasDamaged tells whether all entries that cannot be read are in the state, and the log goes on behind it.
func (c *checker) stateHasDamaged() bool {
	if c.wal == nil || !c.wal.Whole || !c.applied.ok {
		return false
	}
	term, ok := c.wal.Term(c.applied.index)
	return ok && term == c.applied.term
}

func (c *checker) stateLost() verdict {
	switch {
	case c.wal != nil && c.wal.Corrupt == nil && c.wal.Base.Index == initialIndex:
		return verdict{Repairs, "the server rebuilds the state from the WAL, which has all entries since the cluster " +
			"was bootstrapped", []string{c.startIt()}}
	case c.alone():
		return verdict{Refuses, "the server does not start: the WAL does not have all entries since bootstrap, and no other " +
			"member has the state",
			append(c.recoverIt(), "if that finds no intact state, restore the cluster from a backup")}
	}
	return verdict{Repairs, "the server fetches a snapshot from a peer, and takes part in the cluster again once it " +
		"has the snapshot", []string{c.startIt()}}
}

func (c *checker) snapshotDamaged() verdict {
	return verdict{Harmless, "the server removes the file, which the state does not depend on", []string{c.startIt()}}
}

func (c *checker) membersDamaged() verdict {
	return verdict{Harmless, "the server ignores the file, because the state also contains the member list", []string{c.startIt()}}
}

func (c *checker) peersLost() verdict {
	return verdict{Repairs, "the server starts with an empty list of known peers", []string{c.startIt()}}
}

func (c *checker) fenceLost() verdict {
	return verdict{Harmless, "the server starts, but does not stop the members of the clusters that a recovery replaced",
		[]string{"copy the file from another member, or remove it if those members are gone"}}
}

func (c *checker) damageForgiven() verdict {
	return verdict{Harmless, "the server ignores the corrupt part, because no entry is lost with it", []string{c.startIt()}}
}

// togetherNot is for files that are sound and do not belong together.
func (c *checker) togetherNot(then string) verdict {
	return verdict{Refuses, "the server does not start: " + then, slices.Concat(
		[]string{"if only some of the files were copied or restored from elsewhere, put back a matching set of files"}, c.leaveIt())}
}

// hardStateOld is for promises that were forgotten. A new cluster does not need them.
func (c *checker) hardStateOld() verdict {
	v := c.togetherNot("it might vote twice in one term")
	if c.alone() {
		v.next = c.recoverIt()
	}
	return v
}

func (c *checker) contradiction() verdict {
	return verdict{Unsafe, "the server may start, and then violate Raft's guarantees or serve wrong data",
		slices.Concat([]string{"do not start the server; keep the directory"}, c.leaveIt())}
}
