package servertest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/server"
	"github.com/quorumkv/quorumkv/server/servertest"
)

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

func put(t *testing.T, m *servertest.Member, value string) {
	t.Helper()
	if _, err := m.Client().Put(within(t, time.Minute), "k", value); err != nil {
		t.Fatalf("put on %s: %v", m.Name, err)
	}
}

func expect(t *testing.T, m *servertest.Member, value string, options ...clientv3.OpOption) {
	t.Helper()
	got, err := m.Client().Get(within(t, time.Minute), "k", options...)
	if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != value || got.Header.MemberId != m.ID {
		t.Fatalf("get on %s (%x): %v, %v; want %q", m.Name, m.ID, got, err, value)
	}
}

func TestParallelMembersAreSeparate(t *testing.T) {
	t.Parallel()
	for i := range 4 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			m := servertest.Start(t)
			put(t, m, t.Name())
			m.Restart()
			expect(t, m, t.Name())
		})
	}
}

func TestStoppedMemberKeepsItsPorts(t *testing.T) {
	t.Parallel()
	m := servertest.Start(t)
	list, err := m.Client().MemberList(within(t, time.Minute))
	if err != nil || list.Members[0].ClientURLs[0] != m.URL {
		t.Fatalf("members %v, %v; want one at %s", list, err, m.URL)
	}
	m.Stop()
	m.Stop()
	for _, u := range []string{m.URL, list.Members[0].PeerURLs[0]} {
		if l, err := net.Listen("tcp", strings.TrimPrefix(u, "http://")); err == nil {
			l.Close()
			t.Errorf("%s is free", u)
		}
		if _, err := (&http.Client{Timeout: time.Minute}).Get(u + "/health"); err == nil || os.IsTimeout(err) {
			t.Errorf("%s does not reset connections: %v", u, err)
		}
	}
	m.Restart()
	put(t, m, "v")
}

func TestRestartOfAWholeCluster(t *testing.T) {
	t.Parallel()
	c := servertest.StartCluster(t, 3)
	put(t, c.Leader(), "before")
	events := c.Client().Watch(within(t, time.Minute), "k", clientv3.WithRev(3))
	for _, m := range c.Members {
		m.Stop()
	}
	for _, m := range c.Members {
		m.Restart()
	}
	expect(t, c.Members[2], "before", clientv3.WithSerializable()) // Restart has waited for it
	put(t, c.Leader(), "after")
	if got := <-events; len(got.Events) != 1 || string(got.Events[0].Kv.Value) != "after" {
		t.Errorf("the watch got %v, %v", got.Events, got.Err())
	}
}

// etcd's client does not retry a write that it has sent on a broken connection.
func TestWritesRightAfterAStopSucceed(t *testing.T) {
	t.Parallel()
	c := servertest.StartCluster(t, 3)
	follower := c.Members[0]
	if follower == c.Leader() {
		follower = c.Members[1]
	}
	for range 5 {
		follower.Stop()
		for range c.Members { // the client takes the members in turn
			if _, err := c.Client().Put(within(t, time.Minute), "k", "v"); err != nil {
				t.Fatal(err)
			}
		}
		follower.Restart()
	}
}

func TestPartitionLastsAcrossRestarts(t *testing.T) {
	t.Parallel()
	c := servertest.StartCluster(t, 5)
	minority := c.Members[:2]
	put(t, c.Leader(), "before")
	for _, m := range minority {
		expect(t, m, "before")
	}
	c.Partition(minority...)
	for _, m := range c.Members[1:3] { // one on each side
		m.Restart()
	}
	put(t, c.Leader(), "after")
	expect(t, minority[0], "before", clientv3.WithSerializable())
	for _, m := range minority {
		if _, err := m.Client().Get(within(t, 300*time.Millisecond), "k"); err == nil {
			t.Errorf("%s serves a linearizable read without a quorum", m.Name)
		}
	}
	c.Heal()
	c.Leader()
	for _, m := range c.Members {
		expect(t, m, "after")
	}
}

func TestRemovedMemberCountsAsStopped(t *testing.T) {
	t.Parallel()
	c := servertest.StartCluster(t, 3)
	removed := c.Leader()
	other := c.Members[0]
	if other == removed {
		other = c.Members[1]
	}
	if _, err := other.Client().MemberRemove(within(t, time.Minute), removed.ID); err != nil {
		t.Fatal(err)
	}
	put(t, other, "v")
	if c.Leader() == removed {
		t.Error("the removed member is the leader")
	}
}

func TestConfigure(t *testing.T) {
	t.Parallel()
	m := servertest.Start(t, func(cfg *server.Config) { cfg.MaxRequestBytes = 1000 })
	if _, err := m.Client().Put(within(t, time.Minute), "k", strings.Repeat("v", 2000)); !errors.Is(err, rpctypes.ErrRequestTooLarge) {
		t.Errorf("got %v", err)
	}
}

func TestCleanupReleasesFilesAndPorts(t *testing.T) {
	tmp := t.TempDir()
	t.Setenv("TMPDIR", tmp)
	descriptors := func() int {
		open, _ := os.ReadDir("/proc/self/fd") // empty except on Linux
		return len(open)
	}
	before := descriptors()
	ft := new(fakeT)
	c := servertest.StartCluster(ft, 3)
	c.Members[0].Stop()
	c.Partition(c.Members[1])
	if dirs, _ := filepath.Glob(tmp + "/*/m?"); len(dirs) != 3 {
		t.Errorf("data directories: %q", dirs)
	}
	if ballast, _ := filepath.Glob(tmp + "/*/m?/ballast"); len(ballast) > 0 {
		t.Errorf("ballast: %q", ballast)
	}
	ft.finish()
	if left, _ := os.ReadDir(tmp); len(left) > 0 {
		t.Errorf("files are left: %v", left)
	}
	if after := descriptors(); after > before {
		t.Errorf("%d open files, %d before", after, before)
	}
	if ft.log != "" {
		t.Errorf("a test that passed got a log: %s", ft.log)
	}
}

func TestMisuse(t *testing.T) {
	t.Parallel()
	for want, misuse := range map[string]func(*fakeT){
		"1 to 9 members, not 0": func(t *fakeT) { servertest.StartCluster(t, 0) },
		"max-txn-ops 0 must be": func(t *fakeT) { servertest.Start(t, func(cfg *server.Config) { cfg.MaxTxnOps = 0 }) },
		"use server.Start": func(t *fakeT) {
			servertest.Start(t, func(cfg *server.Config) { cfg.ListenClientURLs[0].Scheme = "https" })
		},
		"at least one":    func(t *fakeT) { servertest.StartCluster(t, 1).Partition() },
		"not all 1":       func(t *fakeT) { c := servertest.StartCluster(t, 1); c.Partition(c.Members...) },
		"does not belong": func(t *fakeT) { servertest.StartCluster(t, 1).Partition(servertest.Start(t)) },
		"can be no leader": func(t *fakeT) {
			c := servertest.StartCluster(t, 3)
			c.Partition(c.Members[0])
			c.Partition(c.Members[1])
			c.Leader()
		},
	} {
		t.Run(want, func(t *testing.T) {
			ft := new(fakeT)
			defer ft.finish()
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("got %q", got)
				}
			}()
			misuse(ft)
		})
	}
}

func TestFailedTestGetsTheServerLog(t *testing.T) {
	t.Parallel()
	ft := new(fakeT)
	servertest.Start(ft)
	ft.failed = true
	ft.finish()
	if !strings.Contains(ft.log, "msg=listening member=m1") {
		t.Errorf("log: %s", ft.log)
	}
}
