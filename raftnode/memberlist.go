package raftnode

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// openMemberList finds out whom to ask for a state while there is none: the members as of the last change, or the founders. Who votes is
// in the state alone.
func (n *Node) openMemberList() error {
	founders, err := apply.DecodeMembers(n.identity.Bootstrap)
	if err != nil {
		return fmt.Errorf("initial membership in the identity file: %w", err)
	}
	n.founders, n.listed = founders, founders
	list, err := wal.LoadMemberList(n.env.FS)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case errors.Is(err, wal.ErrMemberListLost):
		n.logger.Warn("the member list file is unreadable: falling back to the initial members", "error", err)
		return nil
	case err != nil:
		return err
	}
	if n.listed, err = apply.DecodeMembers(list); err != nil {
		return fmt.Errorf("list of members: %w", err)
	}
	return nil
}

// listMembers writes down who the members are, if they are others than before, or elsewhere.
func (n *Node) listMembers() {
	members := n.view.Members
	if n.listing || slices.EqualFunc(members, n.listed, samePlace) {
		return
	}
	n.listing = true
	n.do(n.peersLane, func() error {
		return ballast.Spend(n.env.FS, func() error { return wal.SaveMemberList(n.env.FS, apply.EncodeMembers(members)) })
	}, func(err error) {
		n.listing = false
		switch {
		case err == nil:
			n.listed = members
			n.listMembers()
		case !errors.Is(err, env.ErrNoSpace): // tried again with the next change, or start
			n.fail(fmt.Errorf("write the list of members: %w", err))
		}
	})
}

func samePlace(a, b apply.Member) bool { return a.ID == b.ID && slices.Equal(a.PeerURLs, b.PeerURLs) }
