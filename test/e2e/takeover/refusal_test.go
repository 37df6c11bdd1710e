package takeover

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// dryRun runs the dry run with a member's flags, and checks its exit code and output. It must pass if no problem is given.
func (s *site) dryRun(n *cluster.Node, problems ...string) string {
	s.t.Helper()
	r := cluster.Run(s.t, s.quorumKV.Path, slices.Concat(n.Args(), s.flagsOf(n), []string{"--dry-run"}), timeout)
	missing := slices.ContainsFunc(problems, func(problem string) bool { return !strings.Contains(r.Stdout, problem) })
	if missing || r.Code != min(1, len(problems)) {
		s.t.Fatalf("dry run on %s: exit code %d, want the problems %q\n%s%s", n.Name, r.Code, problems, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// expectNoTakeover kills etcd and starts QuorumKV, until a member logs why it refuses. etcd must then work as before on all members.
func (s *site) expectNoTakeover(n *cluster.Node, reason string) {
	s.t.Helper()
	s.KillAll()
	s.useQuorumKV()
	for _, n := range s.Nodes {
		n.MayExit() // each may refuse the takeover
		n.Start()
	}
	line, ok := n.AwaitLog(reason, timeout)
	if !ok {
		s.t.Fatalf("%s has not logged %q", n.Name, reason)
	}
	if !strings.Contains(line, "wait") { // the member exits by itself
		n.AwaitExit(time.Now(), timeout)
	}
	s.KillAll()
	s.useEtcd()
	s.StartAll()
	for i := range s.Nodes {
		s.put(i, "with etcd")
	}
}

// byID returns the members by ascending ID. The last one wins a takeover if all WALs are equal.
func (s *site) byID() []*cluster.Node {
	ids, nodes := s.MemberIDs(), slices.Clone(s.Nodes)
	slices.SortFunc(nodes, func(a, b *cluster.Node) int {
		return cmp.Compare(ids[slices.Index(s.Nodes, a)], ids[slices.Index(s.Nodes, b)])
	})
	return nodes
}

// etcdBefore reports whether the etcd under test is older than 3.minor.
func etcdBefore(t *testing.T, minor int) bool {
	var actual int
	_, err := fmt.Sscanf(cluster.Run(t, cluster.Etcd(t).Path, []string{"--version"}, timeout).Stdout, "etcd Version: 3.%d", &actual)
	must(t, err)
	return actual < minor
}

func TestDryRunUnderLoad(t *testing.T) {
	t.Parallel()
	for name, sh := range map[string]shape{"auth": {nodes: 3, auth: true}, "mtls": {nodes: 3, mTLS: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startEtcd(t, sh, "--snapshot-count=200")
			l := startLoad(s, testkit.Seed(t))
			must(t, errOf(l.await(100)))
			for _, n := range s.Nodes {
				if report := s.dryRun(n); !strings.Contains(report, "3 of 3 voters were compared") {
					t.Errorf("the hashes were not compared:\n%s", report)
				}
			}
			l.stop()
			s.put(0, "etcd still works")
			s.KillAll()
			before := fingerprint(t, s.Nodes[0].Dir)
			s.dryRun(s.Nodes[0])
			if after := fingerprint(t, s.Nodes[0].Dir); !maps.Equal(before, after) {
				t.Errorf("the dry run has changed the files from %v to %v", before, after)
			}
		})
	}
}

func TestDryRunOnAnotherMembersDirectory(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 3})
	r := cluster.Run(t, s.quorumKV.Path, slices.Concat(s.Nodes[0].Args(), []string{"--dry-run", "--data-dir", s.Nodes[1].Dir}), timeout)
	if r.Code != 1 || !strings.Contains(r.Stdout, "but the flags describe "+s.Nodes[0].Name) {
		t.Errorf("exit code %d:\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
}

func TestDryRunOfTheManual(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("the manual's command needs root")
	}
	s := startEtcd(t, shape{nodes: 1})
	n, program := s.Nodes[0], filepath.Join(t.TempDir(), "etcd")
	must(t, os.Symlink(s.quorumKV.Path, program))
	command := strings.ReplaceAll(testkit.ShellBlocks(t, "../../../docs/migrate-from-etcd.md", "Prepare a takeover")[1], "/opt/quorumkv/etcd", program)
	r := cluster.Run(t, "bash", []string{"-c", fmt.Sprintf("PID=$(pgrep -f -- '--data-di[r]=%s'); %s", n.Dir, command)}, timeout)
	if r.Code != 0 || !strings.Contains(r.Stdout, n.Dir) || !strings.Contains(r.Stdout, "etcd is running") {
		t.Errorf("exit code %d", r.Code)
	}
	t.Log(r.Stdout, r.Stderr)
}

func TestDivergedMember(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(keys *bbolt.Bucket, row, value []byte) error{
		"lacks a write": func(keys *bbolt.Bucket, row, _ []byte) error { return keys.Delete(row) },
		"has another value": func(keys *bbolt.Bucket, row, value []byte) error {
			return keys.Put(row, append(slices.Clone(value[:len(value)-1]), '?'))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startEtcd(t, shape{nodes: 3})
			s.put(0, "first")
			s.put(0, "second")
			s.expectKeys("first", "second")
			nodes := s.byID()
			odd := nodes[2]
			odd.Stop()
			db, err := bbolt.Open(filepath.Join(odd.Dir, "member/snap/db"), 0, nil)
			must(t, err)
			must(t, errors.Join(db.Update(func(tx *bbolt.Tx) error {
				keys := tx.Bucket([]byte("key"))
				row, value := keys.Cursor().Last()
				return change(keys, row, value)
			}), db.Close()))
			odd.Restart()
			s.put(0, "third")
			s.dryRun(nodes[0], "have diverged", odd.Name)
			s.expectNoTakeover(nodes[0], "the keys of "+odd.Name)
		})
	}
}

// The members stop at different indexes, and one has missed a compaction.
func TestLaggingMember(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 3})
	followers, leader := s.Followers(), s.Leader()
	for i := range 20 {
		s.put(leader, fmt.Sprint(i%2))
	}
	s.Nodes[followers[0]].Stop()
	s.put(leader, "0")
	must(t, errOf(s.connect("root", leader).Compact(deadline(t), 10)))
	s.dryRun(s.Nodes[leader], s.Nodes[followers[0]].PeerURL()+" does not respond")
	s.StopAll()
	s.takeOver()
	s.expectKeys("0", "1")
}

func TestNoSpaceOnAFollower(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 3})
	n := s.byID()[0]
	s.flags[n] = []string{fmt.Sprint("--disk-ballast-bytes=", 1<<50)}
	s.dryRun(n, "threshold of the NOSPACE alarm")
	s.expectNoTakeover(n, "threshold of the NOSPACE alarm")
}

// etcd works if a member can dial the others but they cannot dial it.
func TestUnreachablePeerURL(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"stale URL", "blocked port"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startEtcd(t, shape{nodes: 3})
			nodes := s.byID()
			top, elsewhere := nodes[2], fmt.Sprint("http://127.0.0.1:", cluster.ReservePort(t))
			problem := top.PeerURL() + " does not respond"
			top.Stop()
			top.Set("--listen-peer-urls=" + elsewhere)
			if name == "stale URL" {
				top.Set("--initial-advertise-peer-urls=" + elsewhere)
			}
			top.Restart()
			s.put(0, "first")
			s.expectKeys("first")
			s.dryRun(nodes[0], problem)
			if name == "stale URL" {
				s.dryRun(top, problem)
			}
			s.expectNoTakeover(top, problem)
		})
	}
}

// withoutCapabilities runs QuorumKV so that file permissions apply to it, although the test runs as root.
func (s *site) withoutCapabilities() {
	if os.Getuid() != 0 {
		s.t.Skip("files of another user and mount points need root")
	}
	script := filepath.Join(s.t.TempDir(), "quorumkv")
	must(s.t, os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\nexec setpriv --bounding-set=-all --inh-caps=-all %q \"$@\"\n", s.quorumKV.Path), 0o700))
	s.quorumKV.Path = script
}

func foreignFile(t *testing.T, name string) {
	must(t, errors.Join(os.WriteFile(name, []byte("x"), 0o600), os.Chown(name, 12345, 12345)))
}

// This test is not parallel: a process that starts while the script is written would inherit its descriptor, and keep it from running.
func TestFilesAndMembers(t *testing.T) {
	s := startEtcd(t, shape{nodes: 1})
	s.withoutCapabilities()
	n := s.Nodes[0]
	snap := filepath.Join(n.Dir, "member/snap")
	s.put(0, "first")
	foreignFile(t, snap+"/backup.db")
	s.dryRun(n)

	foreignFile(t, snap+"/db.tmp.1")
	must(t, unix.Mount(snap, snap, "", unix.MS_BIND, ""))
	t.Cleanup(func() { _ = unix.Unmount(snap, unix.MNT_DETACH) }) // unless the test has done it
	learner, err := s.Client().MemberAddAsLearner(deadline(t), []string{fmt.Sprint("http://127.0.0.1:", cluster.ReservePort(t))})
	must(t, err)
	s.put(0, "first")
	s.dryRun(n, "cannot read and write "+snap+"/db.tmp.1", "is a mount point", "is a learner")
	s.expectNoTakeover(n, "is a mount point")

	must(t, errOf(s.connect("root", 0).MemberRemove(deadline(t), learner.Member.ID)))
	s.put(0, "first")
	s.StopAll()
	must(t, errors.Join(unix.Unmount(snap, 0), os.RemoveAll(snap+"/db.tmp.1")))
	s.dryRun(n)
	s.takeOver()
	s.expectKeys("first", "with etcd")
	must(t, errOf(os.Stat(snap+"/backup.db")))
}

func TestV2Keys(t *testing.T) {
	t.Parallel()
	if !etcdBefore(t, 6) {
		t.Skip("etcd 3.6 has no v2 API")
	}
	for name, count := range map[string]string{"in the WAL": "10000", "in a snapshot": "3"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startEtcd(t, shape{nodes: 1}, "--enable-v2=true", "--snapshot-count="+count)
			n := s.Nodes[0]
			s.dryRun(n)
			request, err := http.NewRequestWithContext(deadline(t), http.MethodPut, n.ClientURL()+"/v2/keys/service/leader?value=pg1", nil)
			must(t, err)
			response, err := http.DefaultClient.Do(request)
			must(t, err)
			must(t, response.Body.Close())
			for range 10 {
				s.put(0, "v3")
			}
			s.dryRun(n, "/service/leader", "--drop-v2-keys")
			s.expectNoTakeover(n, "/service/leader")
			s.flags[n] = []string{"--drop-v2-keys=true"}
			s.dryRun(n)
			s.StopAll()
			s.takeOver()
			s.expectKeys("v3", "with etcd")
		})
	}
}

// etcd 3.4 does not store its consistent index after a rejected request. A long commit interval has that effect on later versions.
func TestDryRunFindsADeniedWrite(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 1, auth: true})
	n := s.Nodes[0]
	if !etcdBefore(t, 5) {
		n.Stop()
		n.Set("--backend-batch-interval=1h")
		n.Restart()
	}
	if _, err := s.connect("app", 0).Put(deadline(t), "/denied", "x"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Fatalf("a write outside the user's range: %v", err)
	}
	s.dryRun(n, "is a write without permission", "write any key")
	n.Unset("--backend-batch-interval")
	s.expectNoTakeover(n, "is a write without permission")
	s.dryRun(n)
}

// A power cut can leave this state, on which etcd itself does not start.
func TestDatabaseBehindItsSnapshot(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 1}, "--snapshot-count=5")
	n := s.Nodes[0]
	db, old := filepath.Join(n.Dir, "member/snap/db"), filepath.Join(t.TempDir(), "db")
	s.put(0, "first")
	n.Stop()
	run(t, "cp", db, old)
	n.Restart()
	for range 20 {
		s.put(0, "later")
	}
	want, revision := s.facts(0, 0)
	n.Kill()
	run(t, "cp", old, db)
	s.dryRun(n)
	s.takeOver()
	if got, current := s.facts(0, revision); got.Hash != want.Hash || current != revision {
		t.Errorf("%+v at revision %d; etcd had %+v at revision %d", got, current, want, revision)
	}
}

func TestMovedAfterTheTakeover(t *testing.T) {
	t.Parallel()
	s := newSite(t, shape{nodes: 1})
	n := s.Nodes[0]
	n.Set("--wal-dir=" + n.Dir + "/wal")
	s.StartAll()
	s.put(0, "first")
	s.StopAll()
	s.takeOver()
	s.put(0, "second")
	s.KillAll()
	moved := n.Dir + ".moved"
	must(t, os.Rename(n.Dir, moved))
	n.Set("--data-dir="+moved, "--wal-dir="+moved+"/wal")
	s.StartAll()
	s.expectKeys("first", "second")
}
