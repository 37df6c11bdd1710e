package consensus

import (
	"context"
	"fmt"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

const lockKey = "lock"

// lock is a key that clients try to create, and that is never deleted. All responses must therefore name the same holder.
type lock struct {
	s *system

	mu        sync.Mutex
	holders   map[string]bool
	responses []string
}

func newLock(s *system) *lock { return &lock{s: s, holders: map[string]bool{}} }

func (l *lock) record(member int, response, holder string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holders[holder] = true
	l.responses = append(l.responses, fmt.Sprintf("%s: %s %s", l.s.Nodes[member].Name, response, holder))
}

func (l *lock) createIfAbsent(ctx context.Context, client *clientv3.Client, member int, name string) error {
	response, err := client.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(lockKey), "=", 0)).
		Then(clientv3.OpPut(lockKey, name)).Else(clientv3.OpGet(lockKey)).Commit()
	switch {
	case err != nil:
	case response.Succeeded:
		l.record(member, "granted to", name)
	default:
		l.record(member, "held by", string(response.Responses[0].GetResponseRange().Kvs[0].Value))
	}
	return err
}

// try competes for the lock through a member, until it gets a response.
func (l *lock) try(member int, name string) {
	l.s.t.Helper()
	l.s.retry(member, "responds to "+name, func(ctx context.Context, client *clientv3.Client) error {
		return l.createIfAbsent(ctx, client, member, name)
	})
}

// propose competes for the lock through a member that cannot commit. It returns when the entry is in that member's WAL, or the call has
// failed. The returned context ends with the call.
func (l *lock) propose(member int, name string) (call context.Context, cancel func()) {
	s := l.s
	s.t.Helper()
	client, before := s.Client(member), s.appends(member)
	call, cancel = context.WithTimeout(s.t.Context(), testkit.Timeout)
	var running sync.WaitGroup
	s.t.Cleanup(running.Wait)
	running.Go(func() {
		defer cancel()
		if err := l.createIfAbsent(call, client, member, name); err != nil {
			s.t.Logf("the outcome is unknown to %s: %v", name, err)
		}
	})
	testkit.Eventually(s.t, "the entry of "+name+" is stored", func() bool { return s.appends(member) > before || call.Err() != nil })
	return call, cancel
}

// checkResponses ends the test unless the responses so far name exactly one holder.
func (l *lock) checkResponses() {
	l.s.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.holders) != 1 {
		l.s.t.Fatalf("the lock has %d holders: %q", len(l.holders), l.responses)
	}
}

// checkMembers competes for the lock through every member. A member that lacks the winner's write grants the lock again, or names another
// holder.
func (l *lock) checkMembers() {
	l.s.t.Helper()
	for member, node := range l.s.Nodes {
		l.try(member, "a client of "+node.Name)
		l.checkResponses()
	}
	l.s.AwaitEqual()
}
