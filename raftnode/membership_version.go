package raftnode

import (
	"fmt"
	"strings"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// ensureVersion returns nil if the cluster version (apply.Roster.Level) is high enough for a request. Older builds stop at a configuration
// change and do not know users, so such a request must not enter the log while one of them is running.
//
// Otherwise ensureVersion proposes to raise the version, no further than the request needs, once every live member has announced that it
// supports that version. A member that is down does not block this, because the request may be to remove it. Enabling compression is never
// urgent, so it needs all members.
func (m *membership) ensureVersion(request []byte) error {
	level := apply.LevelOf(request)
	if m.level() >= level {
		return nil
	}
	var outdated, down []string
	var directories []apply.Seat
	for _, member := range m.view.Members {
		id := member.ID
		if id != m.self.Member && m.live.Alive(id) && m.peers.Level(id) < level {
			outdated = append(outdated, m.nameOf(id))
		}
		if !m.live.Alive(id) {
			down = append(down, m.nameOf(id))
		}
		if directory, ok := m.directoryOf(id); ok {
			directories = append(directories, apply.Seat{Member: id, Incarnation: directory})
		}
	}
	if len(outdated) > 0 {
		return fmt.Errorf("%w: %s", tooNew(request), strings.Join(outdated, ", "))
	}
	if !m.live.conclusive() {
		return errNotYet
	}
	if len(down) > 0 && apply.EnablesCompression(request) {
		return fmt.Errorf("%w: %s", ErrDownForCompression, strings.Join(down, ", "))
	}
	if !m.core.Voters().Elect(m.live.Alive) {
		return ErrUnhealthy
	}
	if m.core.Propose(apply.LevelEntry(level, directories)) == nil {
		m.changes.index = m.core.LastIndex() + 1
	}
	return errNotYet
}

// tooNew returns the error for a request that some member does not support.
func tooNew(request []byte) error {
	switch {
	case apply.IsAboutMembers(request):
		return ErrOldMembers
	case apply.EnablesCompression(request):
		return ErrOldForCompression
	}
	return ErrOldForUsers
}
