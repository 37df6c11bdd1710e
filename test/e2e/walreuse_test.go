package e2e

import (
	"encoding/binary"
	"os"
	"strconv"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestKillInReusedSegment kills a member whose WAL ends in the middle of a reused segment, with writes that only the WAL has. This build
// must find a clean end there, and the previous release must find every write.
func TestKillInReusedSegment(t *testing.T) {
	t.Parallel()
	old := previousRelease(t)
	rng, _ := newRand(t)
	c := cluster.New(t, cluster.Config{Nodes: 1, Program: old.Server})
	c.StartAll()
	node, ctx := c.Nodes[0], t.Context()
	node.Stop()
	node.Use(cluster.QuorumKV(t))
	node.Restart()

	// A transaction that fails fills the WAL, and not the state file.
	never, large := clientv3.Compare(clientv3.Version("absent"), ">", 0), clientv3.OpPut("absent", string(noise(rng, 1<<20)))
	for written := 0; !endsInReusedSegment(t, node); written++ {
		if _, err := c.Client().Txn(ctx).If(never).Then(large).Commit(); err != nil || written > 400 {
			t.Fatalf("no segment is reused after %d MiB: %v", written, err)
		}
	}
	const keys = 200
	for i := range keys {
		if _, err := c.Client().Put(ctx, "key/"+strconv.Itoa(i), strings.Repeat("v", i)); err != nil {
			t.Fatal(err)
		}
	}
	awaitSeal(t, node)
	node.Kill()
	if r := offlineTool(t, 0, "check", "files", node.Dir); strings.Contains(r.Stdout, "torn") || strings.Contains(r.Stdout, "obsolete") {
		t.Errorf("check files:\n%s", r.Stdout)
	}
	for _, program := range []cluster.Program{old.Server, cluster.QuorumKV(t)} {
		node.Use(program)
		node.Restart()
		got, err := c.Client().Get(ctx, "key/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil || got.Count != keys {
			t.Errorf("%s has %d of %d keys: %v", program.Path, (*pb.RangeResponse)(got).GetCount(), keys, err)
		}
		node.Kill()
	}
}

// endsInReusedSegment reads the flags in the header of the newest segment.
func endsInReusedSegment(t *testing.T, n *cluster.Node) bool {
	t.Helper()
	const flagsOffset, flagReused = 36, 2
	segments := match(t, n, "wal", "*.log")
	file, err := os.Open(segments[len(segments)-1])
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var flags [4]byte
	if _, err := file.ReadAt(flags[:], flagsOffset); err != nil {
		t.Fatal(err)
	}
	return binary.LittleEndian.Uint32(flags[:])&flagReused != 0
}
