package availability

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/e2e/haproxy"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// A clusterEvent is something that happens to three members while all clients run. Its times are the same for both systems.
type clusterEvent struct {
	name string
	// prepare leaves a cluster that does not serve yet when the clients start. Without it, they start on a healthy cluster with data.
	prepare  func(*system)
	steps    string // which begin together; see testbed.MustParse
	script   script // follows the steps; may be nil
	victim   int    // the role on which single connections, watches and keep-alive streams start
	duration time.Duration

	etcdCheck string        // the path that HAProxy checks on etcd, if /readyz is not its best one
	holderTTL time.Duration // of the holder's leases; 0: leaseTTL
	// guarantee names an outcome that a client must never have on QuorumKV, even if it has it on etcd.
	guarantee cell
}

var clusterEvents = []clusterEvent{
	{name: "first-start", prepare: startFirstMember, script: startOtherMembers, duration: 12 * time.Second},
	{name: "restore", prepare: restoreAndStartFirstMember, script: startOtherMembers, duration: 12 * time.Second},
	{name: "staggered-restart", script: restartOneByOne, duration: 15 * time.Second},
	{name: "long-catch-up", script: catchUpSlowly, victim: follower, duration: 25 * time.Second}, // longer than gRPC's connect timeout
	{name: "isolated-start", script: restartIsolated, victim: follower},
	{name: "planned-stop", script: restartLeader, etcdCheck: "/livez"},
	{name: "killed-leader", steps: "sigkill on 0", etcdCheck: "/livez"},
	{name: "isolated-follower", steps: "partition on 1", victim: follower, guarantee: cell{client: "go-pairs", outcome: lostLease}},
	{name: "isolated-leader", steps: "partition on 0"},
	{name: "paused-member", steps: "sigstop on 1", victim: follower, etcdCheck: "/livez"},
	// This event also lasts longer than a member waits for a client that reads nothing.
	{name: "distant-members", steps: "delay 30ms on all", holderTTL: 5 * time.Second, duration: 35 * time.Second},
	{name: "wrong-mtu", steps: "path-mtu 1300B on all", guarantee: cell{client: "go-calls", outcome: failedRequest}},
	{name: "narrow-link", script: largePutsBehind(300 * time.Millisecond), victim: follower, duration: 20 * time.Second},
	{name: "long-queues", script: largePutsBehind(2 * time.Second), victim: follower},
	{name: "saturated-links", script: saturateLinks},
}

func (e clusterEvent) length() time.Duration { return cmp.Or(*duration, e.duration, 15*time.Second) }

func (e clusterEvent) breaksGuarantee(c cell, run comparison) bool {
	ours, _ := run.counts(c)
	return c.client == e.guarantee.client && c.outcome == e.guarantee.outcome && ours > 0
}

func selectEvents(t *testing.T) (selected []clusterEvent) {
	for pattern := range strings.SplitSeq(*eventList, ",") {
		var names []string
		before := len(selected)
		for _, e := range clusterEvents {
			names = append(names, e.name)
			if matched, _ := path.Match(pattern, e.name); matched { // a malformed pattern matches nothing
				selected = append(selected, e)
			}
		}
		if len(selected) == before {
			t.Fatalf("EVENTS has %q: want some of %v", pattern, names)
		}
	}
	return selected
}

// The values below bulkPrefix are together larger than the buffers between a member and a slow reader.
const bulkPrefix, bulkValues, bulkValueBytes = "bulk/", 32, 256 << 10

// layOutForClients lays out three members with mTLS and a port for HAProxy's checks.
func layOutForClients(t *testing.T, program cluster.Program) *system {
	s := &system{t: t, voterCount: 3, secure: true}
	// Delayed syncs would depend on the load of the test process. Without a grace period, etcd can wait long for its slow readers.
	s.layOut(program, scenario{layout: testbed.MachineDisk, gracePeriod: 10 * time.Second})
	t.Cleanup(s.background.Wait)
	for _, m := range s.Members {
		m.Set(haproxy.MemberFlag(t, m.Host.IP))
	}
	return s
}

func (s *system) startWithData() {
	s.Start()
	s.enableAuth()
	s.AssignRoles()
	s.storeBulk()
	s.awaitServing()
}

func (s *system) storeBulk() {
	ctx, cancel := context.WithTimeout(s.t.Context(), testkit.Timeout)
	defer cancel()
	var puts errgroup.Group
	puts.SetLimit(4)
	client := s.Members[leader].Client()
	for i := range bulkValues {
		puts.Go(func() error { return errorOf(client.Put(ctx, fmt.Sprint(bulkPrefix, i), randomValue(bulkValueBytes))) })
	}
	testkit.Must(s.t, puts.Wait())
}

// at waits until the event has lasted for a time.
func (s *system) at(elapsed time.Duration) { time.Sleep(time.Until(s.begin.Add(elapsed))) }

func startFirstMember(s *system) { s.Members[0].Start() }

// startOtherMembers leaves the first member alone for longer than the request timeout of 7 s.
func startOtherMembers(s *system) {
	s.at(8 * time.Second)
	s.Members[1].Start()
	s.at(10 * time.Second)
	s.Members[2].Start()
}

// restoreAndStartFirstMember follows each system's manual: etcdutl runs once for each member, and quorumctl once for all.
func restoreAndStartFirstMember(s *system) {
	s.startWithData()
	file, dir := s.saveSnapshot(), s.Members[0].Dir+"-restored"
	s.Cluster.KillAll()
	restore := func(tool string, m *testbed.Member, memberFlags []string, more ...string) {
		flags := slices.DeleteFunc(m.Args(), func(arg string) bool {
			name, _, _ := strings.Cut(arg, "=")
			return !slices.Contains(memberFlags, name)
		})
		if r := cluster.Run(s.t, tool, slices.Concat([]string{"snapshot", "restore", file}, flags, more), testkit.Timeout); r.Code != 0 {
			s.t.Fatalf("restore: %s", r.Stderr)
		}
	}
	for _, m := range s.Members {
		m.Set("--data-dir=" + filepath.Join(dir, m.Name))
		if s.Cluster.Program.IsEtcd() {
			restore(cluster.Etcdutl(s.t), m, []string{"--name", "--data-dir", "--initial-cluster", "--initial-cluster-token", "--initial-advertise-peer-urls"})
		}
	}
	if !s.Cluster.Program.IsEtcd() {
		restore(cluster.Quorumctl(s.t), s.Members[0], []string{"--initial-cluster"}, "--data-dir="+dir)
	}
	startFirstMember(s)
}

func (s *system) saveSnapshot() (file string) {
	snapshot, err := s.Members[leader].Client().Snapshot(s.t.Context())
	testkit.Must(s.t, err)
	defer snapshot.Close()
	content, err := io.ReadAll(snapshot)
	testkit.Must(s.t, err)
	file = filepath.Join(s.t.TempDir(), "snapshot.db")
	testkit.Must(s.t, os.WriteFile(file, content, 0o600))
	return file
}

func restartOneByOne(s *system) {
	s.Cluster.KillAll()
	startFirstMember(s)
	startOtherMembers(s)
}

// catchUpSlowly restarts a follower that has missed more data than its links carry during the event.
func catchUpSlowly(s *system) {
	restart := s.inject(testbed.Kill, follower)
	s.storeBulk()
	s.Shape(hosts.Link{BitsPerSecond: 1e6}, func(_, to int) bool { return to == follower })
	s.at(3 * time.Second)
	restart()
}

func restartLeader(s *system) { s.restart(testbed.Terminate, leader) }

func restartIsolated(s *system) {
	s.inject(testbed.Partition, follower)
	s.restart(testbed.Kill, follower)
}

// largePutsBehind uses half of the capacity of narrow links, with puts that each take longer than an election timeout to send. The length
// of the links' queues determines how late the heartbeats are.
func largePutsBehind(queue time.Duration) script {
	const bitsPerSecond, valueBytes, interval = 1.6e6, 256 << 10, 3 * time.Second
	return func(s *system) {
		s.Shape(hosts.Link{BitsPerSecond: bitsPerSecond, Queue: queue}, testbed.EveryLink)
		s.keepWriting(1, valueBytes, interval)
	}
}

// saturateLinks lets many writers fill narrow links with long queues.
func saturateLinks(s *system) {
	const bitsPerSecond, writers, valueBytes = 250e3, 64, 1024
	s.Shape(hosts.Link{BitsPerSecond: bitsPerSecond, Queue: 1500 * time.Millisecond}, testbed.EveryLink)
	s.keepWriting(writers, valueBytes, 0)
}

// keepWriting adds writers for the duration of the event. Their puts are not counted.
func (s *system) keepWriting(writers, valueBytes int, interval time.Duration) {
	client := s.Members[follower].Client()
	for i := range writers {
		s.background.Go(func() {
			ctx, cancel := context.WithDeadline(s.t.Context(), s.end)
			defer cancel()
			for next := time.Now(); testbed.Sleep(ctx, time.Until(next)) == nil; {
				next = time.Now().Add(interval)
				client.Put(ctx, fmt.Sprint("extra/", i), randomValue(valueBytes))
			}
		})
	}
}
