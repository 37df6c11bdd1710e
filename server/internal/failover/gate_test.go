package failover

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// One character is one tenth of an election timeout: L with a leader, . without. Below it what follows: S serving,
// _ not; ! streams are cancelled.
func TestMachineFollowsTheLeader(t *testing.T) {
	for name, tc := range map[string][2]string{
		"leader from the start": {"LLLL", "SSSS"},
		"first leader at once":  {"....LL", "____SS"},
		"short gap":             {"LL.........LL", "SSSSSSSSSSSSS"},
		"gap of one timeout":    {"L...........LLLLLLLLLLL", "SSSSSSSSSSS___________S"},
		"flapping stays down":   {"L...........LLLLL..LLLLLLLLL.LLLLLLLLLLL", "SSSSSSSSSSS____________________________S"},
		"flapping stays up":     {"LL.....L.........L........LL", "SSSSSSSSSSSSSSSSSSSSSSSSSSSS"},
		"streams after three":   {"L" + strings.Repeat(".", 33) + "L", "SSSSSSSSSSS" + strings.Repeat("_", 20) + "!!!_"},
		"never a leader":        {strings.Repeat(".", 32), strings.Repeat("_", 30) + "!!"},
		"a blink resets patience": {"L" + strings.Repeat(".", 29) + "L" + strings.Repeat(".", 29),
			"SSSSSSSSSSS" + strings.Repeat("_", 49)},
	} {
		t.Run(name, func(t *testing.T) {
			m := NewMachine(10)
			var got strings.Builder
			for i, c := range tc[0] {
				var condition Condition
				m, condition = m.Next(time.Duration(1000+i), servingFacts(c == 'L'))
				switch {
				case condition.Ends(Call{RequiresLeader: true}) != nil:
					got.WriteByte('!')
				case condition.SteadyLeader:
					got.WriteByte('S')
				default:
					got.WriteByte('_')
				}
			}
			if got.String() != tc[1] {
				t.Errorf("\nleader %s\ngot    %s\nwant   %s", tc[0], got.String(), tc[1])
			}
		})
	}
}

func servingFacts(hasLeader bool) Facts {
	return Facts{Replayed: true, HasData: true, CaughtUp: true, HasLeader: hasLeader}
}

// fakeLeader is a member that has caught up.
type fakeLeader struct{ leader atomic.Uint64 }

func (f *fakeLeader) Facts(bool) Facts                                 { return servingFacts(f.leader.Load() != 0) }
func (f *fakeLeader) Milestones() (replayed, caughtUp <-chan struct{}) { return nil, nil }

func TestGateRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeLeader{}
		l := NewGate(n, time.Second, nil)
		start := time.Now()
		var events []string
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go l.Run(ctx)
		go func() {
			defer close(done)
			for steady := false; ctx.Err() == nil; {
				select {
				case <-l.Observed():
				case <-ctx.Done():
				}
				if now := l.Condition().SteadyLeader; now != steady {
					steady, events = now, append(events, fmt.Sprint(time.Since(start), " ", now))
				}
			}
		}()

		stream, detach := l.Attach(ctx, Call{Kind: Watch, RequiresLeader: true})
		defer detach()
		other, leave := l.Attach(ctx, Call{Kind: Watch, RequiresLeader: true})
		leave()
		wait := func(d time.Duration, leader uint64) {
			time.Sleep(d)
			synctest.Wait()
			n.leader.Store(leader)
		}
		wait(150*time.Millisecond, 1)
		wait(time.Second, 0)
		wait(2500*time.Millisecond, 0)
		if stream.Err() != nil {
			t.Errorf("stream cancelled after 2.5 s of 3 s: %v", context.Cause(stream))
		}
		<-stream.Done()
		if got := time.Since(start); got != 4200*time.Millisecond {
			t.Errorf("stream cancelled at %s, want 4.2s", got)
		}
		if context.Cause(stream) != rpctypes.ErrGRPCNoLeader || context.Cause(other) == rpctypes.ErrGRPCNoLeader {
			t.Errorf("causes %v and, of the detached, %v", context.Cause(stream), context.Cause(other))
		}
		wait(50*time.Millisecond, 1)
		wait(2*time.Second, 1)
		cancel()
		<-done
		want := "[200ms true 2.2s false 5.3s true]"
		if got := fmt.Sprint(events); got != want {
			t.Errorf("health %s, want %s", got, want)
		}
	})
}

// A request that requires a leader waits for an election, and fails at once when the leader has been gone for longer.
func TestAwaitLeader(t *testing.T) {
	const never = time.Hour
	for name, tc := range map[string]struct {
		begins, elected, deadline time.Duration // since the leader was lost
		want                      bool
		ends                      time.Duration
	}{
		"election":               {0, 500 * time.Millisecond, never, true, 550 * time.Millisecond},
		"split vote":             {0, 1800 * time.Millisecond, never, true, 1850 * time.Millisecond},
		"quorum is lost":         {time.Second, never, never, false, 2050 * time.Millisecond},
		"after the grace period": {5 * time.Second, never, never, false, 5 * time.Second},
		"short deadline":         {0, never, time.Second, false, 900 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &fakeLeader{}
				n.leader.Store(1)
				l := NewGate(n, time.Second, nil)
				go l.Run(t.Context())
				time.Sleep(time.Minute + 50*time.Millisecond) // between two observations
				n.leader.Store(0)
				lost := time.Now()
				defer time.AfterFunc(tc.elected, func() { n.leader.Store(2) }).Stop()
				ctx, cancel := context.WithTimeout(t.Context(), tc.deadline)
				defer cancel()
				time.Sleep(tc.begins)
				if got := l.AwaitLeader(ctx); got != tc.want || time.Since(lost) != tc.ends {
					t.Errorf("%t after %s, want %t after %s", got, time.Since(lost), tc.want, tc.ends)
				}
			})
		})
	}
}

// A leader may come and go between two observations of a waiting request. The request must not be rejected while later ones are accepted.
func TestWaitFollowsARestartedGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(new(fakeLeader), time.Second, nil)
		go g.Run(t.Context())
		time.AfterFunc(1050*time.Millisecond, func() {
			last := g.last.Load()
			machine, _ := last.machine.Next(time.Since(g.start), servingFacts(true))
			g.last.Store(&observation{machine, last.superseded})
		})
		if g.AwaitLeader(t.Context()) {
			t.Fatal("await returned true although the member has no leader")
		}
		if waited := time.Since(g.start); waited != 3100*time.Millisecond {
			t.Errorf("await gave up after %v, but the grace period began again after 1.1 s", waited)
		}
	})
}
