package check

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/fencefile"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// memberList reads whom the member would ask if it had no state.
func (c *checker) memberList() {
	list, err := wal.LoadMemberList(c.fs)
	c.screen(err)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		c.listed, err = apply.DecodeMembers(list)
	}
	if err != nil {
		c.damage(Finding{Part: "members", File: datadir.Members, What: err.Error()}, c.membersDamaged())
	}
}

// peers reads the record by which the member recognizes a peer's wiped or reverted directory. The first start creates it.
func (c *checker) peers() {
	switch err := wal.CheckPeers(c.fs); {
	case errors.Is(err, wal.ErrPeersLost):
		c.screen(err)
		c.damage(Finding{Part: "peers", File: datadir.Peers, What: err.Error()}, c.peersLost())
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		c.incomplete = err
	}
}

// fence reads the list of the clusters that recoveries have replaced.
func (c *checker) fence() {
	if c.id == nil {
		return
	}
	if _, err := fencefile.Load(c.fs, c.id.ClusterID); err != nil {
		c.screen(err)
		c.damage(Finding{Part: "supersedes", File: datadir.Supersedes, What: err.Error()}, c.fenceLost())
	}
}

// alone tells whether there is nobody to fetch anything from.
func (c *checker) alone() bool {
	members := c.listed
	if c.applied.ok {
		members = c.applied.members
	}
	return len(members) == 1 && (c.id == nil || members[0].ID == c.id.MemberID)
}

// membership finds the member in its own state.
func (c *checker) membership() {
	if c.id == nil || !c.applied.ok {
		return
	}
	self := c.id.MemberID
	f := Finding{Part: "state", File: c.report.State.File}
	switch {
	case slices.ContainsFunc(c.applied.members, func(m apply.Member) bool { return m.ID == self }):
	case c.applied.roster.WasRemoved(self):
		f.What = fmt.Sprintf("this directory belongs to member %s, which was removed from the cluster; the server exits when its peers "+
			"report the removal",
			display.PaddedID(self))
		c.note(f)
	default:
		f.What = fmt.Sprintf("this directory belongs to member %s, which is not one of the cluster's %d members", display.PaddedID(self),
			len(c.applied.members))
		c.damage(f, c.contradiction())
	}
}
