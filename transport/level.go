package transport

import (
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// RequireLevel says that the replicated state has reached a level. Streams with members whose build does not understand it end,
// both ways, and are refused until these members are upgraded. It never falls, and is 0 at first.
func (t *Transport) RequireLevel(level int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if level <= int(t.level.Load()) {
		return
	}
	// Set first: a stream that is on its way now either sees it, or is seen here.
	t.level.Store(int64(level))
	for s, r := range t.receivers {
		if err := t.checkLevel(s.member, r.level); err != nil {
			t.cut(r, status.Error(codes.FailedPrecondition, err.Error()))
		}
	}
	for _, p := range *t.peers.Load() {
		p.cutBelow(level)
	}
}

// checkLevel says why a member that understands so much cannot take part.
func (t *Transport) checkLevel(member uint64, level int) error {
	if need := int(t.level.Load()); level < need {
		return fmt.Errorf("the cluster is at level %d, but the version of member %x supports only level %d: upgrade member %x",
			need, member, level, member)
	}
	return nil
}
