package conditions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// The steps of operators.

// bootstrap starts the cluster, and enables authentication if the conditions include it.
func (s *system) bootstrap(ctx context.Context) error {
	if err := s.startAll(ctx); err != nil || !s.Secure {
		return err
	}
	for _, send := range []func(context.Context) error{
		func(ctx context.Context) error { _, err := s.all.UserAdd(ctx, "root", rootPassword); return err },
		func(ctx context.Context) error { _, err := s.all.UserGrantRole(ctx, "root", "root"); return err },
	} {
		if err := s.request(ctx, "add the user root", send); err != nil && !errors.Is(err, rpctypes.ErrUserAlreadyExist) {
			return err
		}
	}
	// Only a login shows that a member has authentication: AuthEnable is rejected if an attempt that timed out has succeeded.
	for i, client := range s.each {
		err := s.await(ctx, "log in on "+s.name(i), func(ctx context.Context) error {
			_, err := client.Authenticate(ctx, "root", rootPassword)
			if errors.Is(err, rpctypes.ErrAuthNotEnabled) {
				_, enableErr := client.AuthEnable(ctx)
				return cmp.Or(enableErr, err)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return s.connect(ctx, "root", rootPassword)
}

// snapshot downloads a backup, as "etcdctl snapshot save" does.
func (s *system) snapshot(ctx context.Context) error {
	stream, err := s.each[s.Members-1].Snapshot(ctx)
	if err != nil {
		return err
	}
	defer stream.Close()
	size, err := io.Copy(io.Discard, stream)
	if err == nil && size < int64(s.storeBytes()) {
		return fmt.Errorf("the snapshot has %d bytes, and the store has %d", size, s.storeBytes())
	}
	return err
}

// overwrite creates history for the compaction.
func (s *system) overwrite(ctx context.Context) error {
	var puts []clientv3.Op
	for i := range putsPerTxn {
		puts = append(puts, clientv3.OpPut(fmt.Sprint("history/", i), "value"))
	}
	return parallel(ctx, s.transactions, 4*s.writers, func(ctx context.Context, _ int) error {
		return s.request(ctx, "transaction", func(ctx context.Context) error {
			_, err := s.all.Txn(ctx).Then(puts...).Commit()
			return err
		})
	})
}

// compactAndDefragment follows etcd's runbook. A defragmentation gets one attempt, as in a cron job.
func (s *system) compactAndDefragment(ctx context.Context) error {
	r, err := s.get(ctx, 0, "any")
	if err != nil {
		return err
	}
	err = s.request(ctx, "compact", func(ctx context.Context) error {
		_, err := s.all.Compact(ctx, r.Header.Revision)
		return err
	})
	if err != nil && !errors.Is(err, rpctypes.ErrCompacted) { // by an earlier attempt
		return err
	}
	timeout := s.requestTimeout + time.Duration(s.storeBytes()/(4*mib))*time.Second
	for i, client := range s.each {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		_, err := client.Defragment(ctx, s.bed.Members[i].ClientURL())
		cancel()
		if err != nil {
			return fmt.Errorf("defragment %s with a timeout of %v: %w", s.name(i), timeout, err)
		}
	}
	return s.put(ctx, s.all, "defragmented", "")
}

// restart stops and starts the leader, and then kills and starts the next member. A lease must survive both.
func (s *system) restart(ctx context.Context) error {
	leader, err := s.leader(ctx)
	if err != nil {
		return err
	}
	next := (leader + 1) % s.Members
	err = s.withLease(ctx, s.all, "lease/restart", 2*leaseTTL+4*s.Election, func() error {
		if err := s.stop(ctx, s.bed.Members[leader]); err != nil {
			return err
		}
		if err := cmp.Or(s.startAll(ctx), s.exited()); err != nil {
			return err
		}
		s.bed.Members[next].Kill()
		return s.startAll(ctx)
	})
	if err != nil {
		return err
	}
	return s.verifyStore(ctx, next)
}

// catchUp keeps a follower down until it needs a snapshot. The other members must accept puts while it catches up.
func (s *system) catchUp(ctx context.Context) error {
	leader, err := s.leader(ctx)
	if err != nil {
		return err
	}
	behind := (leader + 1) % s.Members
	follower := s.bed.Members[behind]
	if err := s.stop(ctx, follower); err != nil {
		return err
	}
	if err := s.shortenLog(ctx, leader); err != nil {
		return err
	}

	follower.Start()
	caughtUp := make(chan error, 1)
	waiting, cancel := context.WithCancel(ctx)
	go func() {
		err := s.awaitRead(waiting, behind)
		if err == nil {
			err = testbed.Sleep(waiting, 3*time.Second) // an alarm takes a moment
		}
		caughtUp <- err
	}()
	for len(caughtUp) == 0 && err == nil && testbed.Sleep(ctx, 200*time.Millisecond) == nil {
		err = s.put(ctx, s.each[leader], "catch-up", "")
	}
	expired := ctx.Err() != nil
	cancel()
	if readErr := <-caughtUp; expired || err == nil && readErr != nil {
		return fmt.Errorf("%s has not caught up: %w", follower.Name, cmp.Or(readErr, ctx.Err()))
	} else if err != nil {
		return fmt.Errorf("while %s was catching up: %w", follower.Name, err)
	}

	installed := func(line string) bool {
		return strings.Contains(line, "snapshot installed") || strings.Contains(line, `"applied snapshot"`)
	}
	if !slices.ContainsFunc(follower.Log(1<<20), installed) {
		s.note = "without a snapshot"
	}
	return s.verifyStore(ctx, behind)
}

// shortenLog makes the running members discard the entries that a stopped member needs. They are restarted with a short Raft log, because
// a leader keeps entries for minutes for a follower that it has heard from.
func (s *system) shortenLog(ctx context.Context, through int) error {
	const kept = 10
	write := func(count int) error {
		for range count { // one at a time, because concurrent puts can share an entry
			if err := cmp.Or(s.put(ctx, s.each[through], "catch-up", ""), testbed.Sleep(ctx, max(0, 200*time.Millisecond-s.RoundTrip))); err != nil {
				return err
			}
		}
		return nil
	}
	if err := write(kept); err != nil {
		return err
	}
	var running []int
	for i, n := range s.bed.Members {
		n.Set(fmt.Sprint("--snapshot-count=", kept), fmt.Sprint("--snapshot-catchup-entries=", kept))
		if !n.Running() {
			continue
		}
		running = append(running, i)
		if err := s.stop(ctx, n); err != nil {
			return err
		}
		n.Start()
	}
	for _, i := range running {
		if err := s.awaitRead(ctx, i); err != nil {
			return err
		}
	}
	return write(kept + 5)
}
