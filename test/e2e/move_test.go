package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

var moveKeys = flag.Int("move-keys", 0, "the number of keys that TestMove moves, in three rounds")

// TestMove moves the data of a running etcd with three members to QuorumKV, by the steps of docs/migrate-from-etcd.md, and to a new etcd with
// etcd's own tools. It prints how long the writers pause: from their last write to the old cluster to the first one that the new cluster
// has acknowledged.
//
//	go test -count=1 -timeout 0 -v -run '^TestMove$' ./e2e -move-keys=1000000
func TestMove(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	keys, rounds := 3000, 1
	if *moveKeys > 0 {
		keys, rounds = *moveKeys, 3
	}
	old := cluster.Start(t, cluster.Config{Program: cluster.Etcd(t), Flags: []string{"--quota-backend-bytes=8589934592"}})
	fillOld(t, old, keys)
	for round := range rounds {
		for turn := range 2 {
			if rounds > 1 {
				unix.Sync() // what was written before must not meet the next one's syncs
			}
			if (round+turn)%2 == 0 {
				pause, rest := moveToQuorumKV(t, old, keys)
				t.Logf("round %d: %d keys to QuorumKV: writers paused for %v; all members had everything %v later", round+1, keys, pause, rest)
			} else {
				pause := moveToEtcd(t, old)
				t.Logf("round %d: %d keys to a new etcd: writers paused for %v", round+1, keys, pause)
			}
		}
	}
}

// fillOld writes keys with values of 256 bytes, and some again, so that there is a history.
func fillOld(t *testing.T, old *cluster.Cluster, keys int) {
	t.Helper()
	const atOnce, writers = 100, 20
	value := strings.Repeat("v", 256)
	client := old.Client()
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for from := w * atOnce; from < keys; from += writers * atOnce {
				var ops []clientv3.Op
				for k := from; k < min(from+atOnce, keys); k++ {
					ops = append(ops, clientv3.OpPut(moveKey(k), value))
				}
				if _, err := client.Txn(t.Context()).Then(ops...).Commit(); err != nil {
					t.Errorf("write keys from %d: %v", from, err)
					return
				}
			}
		})
	}
	all.Wait()
	for k := range 100 {
		if _, err := client.Put(t.Context(), moveKey(k), "again"); err != nil {
			t.Fatal(err)
		}
	}
}

func moveKey(k int) string { return fmt.Sprintf("/registry/pods/%09d", k) }

// lastWrite is what the writers do before they stop.
func lastWrite(t *testing.T, old *cluster.Cluster) time.Time {
	t.Helper()
	if _, err := old.Client().Put(t.Context(), "last", time.Now().String()); err != nil {
		t.Fatal(err)
	}
	return time.Now()
}

// firstWrite returns when the new cluster has acknowledged a write.
func firstWrite(t *testing.T, c *cluster.Cluster) time.Time {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	client := c.Client()
	for {
		attempt, end := context.WithTimeout(ctx, 5*time.Second)
		_, err := client.Put(attempt, "first", "1")
		end()
		if err == nil {
			return time.Now()
		}
		if ctx.Err() != nil {
			t.Fatalf("the new cluster takes no write: %v", err)
		}
	}
}

// moveToQuorumKV moves the data, and compares what has arrived with what etcd has.
func moveToQuorumKV(t *testing.T, old *cluster.Cluster, keys int) (pause, rest time.Duration) {
	t.Helper()
	file, folder := filepath.Join(t.TempDir(), "etcd.db"), filepath.Join(t.TempDir(), "restored")
	c := cluster.New(t, cluster.Config{Flags: []string{"--quota-backend-bytes=8589934592"}})
	from := "--endpoints=" + strings.Join(old.Endpoints(), ",")

	begin := lastWrite(t, old)
	moveStep(t, quorumctlPath(t), from, "snapshot", "save", file)
	report := moveStep(t, quorumctlPath(t), "snapshot", "restore", file, "--data-dir", folder, initialCluster(t, c), "-w", "json")
	moveStep(t, quorumctlPath(t), from, "snapshot", "since", file) // or its exit code is 1
	for _, n := range c.Nodes {
		takeFolder(t, n, folder)
		n.Start()
	}
	pause = firstWrite(t, c).Sub(begin)
	c.AwaitHealthy()
	c.AwaitEqual()
	rest = time.Since(begin) - pause

	var restored struct {
		Snapshot struct {
			Revision int64
			HashKV   uint32
		}
	}
	if err := json.Unmarshal([]byte(report), &restored); err != nil {
		t.Fatalf("%v in %s", err, report)
	}
	hash, err := old.Client(0).HashKV(t.Context(), old.Endpoints(0)[0], restored.Snapshot.Revision)
	if err != nil || hash.Hash != restored.Snapshot.HashKV {
		t.Errorf("at revision %d the snapshot has HashKV %d, etcd %v: %v", restored.Snapshot.Revision, restored.Snapshot.HashKV, hash, err)
	}
	for i := range c.Nodes {
		got, err := c.Client(i).Get(t.Context(), "/registry/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil || got.Count != int64(keys) {
			t.Errorf("member %d has %v of %d keys: %v", i+1, got, keys, err)
		}
	}
	moveStep(t, quorumctlPath(t), from, "snapshot", "since", file) // no forgotten writer
	c.StopAll()
	for _, n := range c.Nodes {
		n.Wipe()
	}
	return pause, rest
}

// moveToEtcd is the same with etcd's tools. Its members have machines of their own, so they restore at the same time.
func moveToEtcd(t *testing.T, old *cluster.Cluster) (pause time.Duration) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "etcd.db")
	c := cluster.New(t, cluster.Config{Program: cluster.Etcd(t), Flags: []string{"--quota-backend-bytes=8589934592"}})
	etcdctl, etcdutl := cluster.Etcdctl(t), cluster.Etcdutl(t)

	begin := lastWrite(t, old)
	moveStep(t, etcdctl, "--endpoints="+old.Endpoints(0)[0], "snapshot", "save", file)
	var all sync.WaitGroup
	for _, n := range c.Nodes {
		n.Wipe()
		all.Go(func() {
			args := []string{"snapshot", "restore", file, "--data-dir", n.Dir, "--bump-revision", "1000000000", "--mark-compacted"}
			for _, arg := range n.Args() {
				for _, name := range []string{"--name=", "--initial-cluster=", "--initial-cluster-token=", "--initial-advertise-peer-urls="} {
					if strings.HasPrefix(arg, name) {
						args = append(args, arg)
					}
				}
			}
			if r := cluster.Run(t, etcdutl, args, moveTimeout); r.Code != 0 {
				t.Errorf("etcdutl %s: %s", strings.Join(args, " "), r.Stderr)
			}
		})
	}
	all.Wait()
	for _, n := range c.Nodes {
		n.Start()
	}
	pause = firstWrite(t, c).Sub(begin)
	c.StopAll()
	for _, n := range c.Nodes {
		n.Wipe()
	}
	return pause
}

const moveTimeout = 10 * time.Minute

// moveStep runs a command that has to succeed, and returns what it printed.
func moveStep(t *testing.T, program string, args ...string) string {
	t.Helper()
	begin := time.Now()
	r := cluster.Run(t, program, args, moveTimeout)
	if r.Code != 0 || r.TimedOut {
		t.Fatalf("%s %s: exit code %d\n%s%s", filepath.Base(program), strings.Join(args, " "), r.Code, r.Stdout, r.Stderr)
	}
	t.Logf("    %s %s: %v", filepath.Base(program), strings.Join(args[:min(3, len(args))], " "), time.Since(begin).Round(10*time.Millisecond))
	return r.Stdout
}

// initialCluster is the flag that names all members, as the nodes have it.
func initialCluster(t *testing.T, c *cluster.Cluster) string {
	t.Helper()
	for _, arg := range c.Nodes[0].Args() {
		if strings.HasPrefix(arg, "--initial-cluster=") {
			return arg
		}
	}
	t.Fatal("no --initial-cluster")
	return ""
}
