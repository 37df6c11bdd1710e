package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestDefragmentMembers writes the files of all members anew, one after the other, while the cluster serves. The tool is killed again
// and again on the way. The members stay who they are, lose nothing, and take less space.
func TestDefragmentMembers(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{})
	fill(t, c, 20_000)
	client := c.Client()
	if _, err := client.Delete(t.Context(), "", clientv3.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	ids := c.MemberIDs()
	kills := 0
	for i, n := range c.Nodes {
		put, err := client.Put(t.Context(), "latest/"+n.Name, "x")
		if err != nil {
			t.Fatal(err)
		}
		// Each member removes revisions at its own pace, and this call waits for the one that it asks.
		if _, err := c.Client(i).Compact(t.Context(), put.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
			t.Fatal(err)
		}
		offlineTool(t, 2, "defrag", "--data-dir", n.Dir) // it runs
		n.Stop()
		before := stateBytes(t, n)
		for limit := 2 * time.Millisecond; ; limit += limit / 2 {
			r := cluster.Run(t, quorumctlPath(t), []string{"defrag", "--data-dir", n.Dir}, limit)
			if !r.TimedOut && r.Code != 0 {
				t.Fatalf("exit code %d: %s", r.Code, r.Stderr)
			}
			if !r.TimedOut {
				break
			}
			kills++
		}
		if after := stateBytes(t, n); after > before/2 {
			t.Errorf("%s has %d bytes after the deletion of nearly all keys, %d before", n.Name, after, before)
		}
		offlineTool(t, 0, "check", n.Dir)
		n.Restart()
	}
	if got := c.MemberIDs(); !slices.Equal(got, ids) {
		t.Errorf("member ids %x, before %x", got, ids)
	}
	c.AwaitEqual()
	if got, err := client.Get(t.Context(), "latest/", clientv3.WithPrefix()); err != nil || got.Count != int64(len(c.Nodes)) {
		t.Errorf("read what was written meanwhile: %v, %v", got, err)
	}
	t.Logf("killed the tool %d times", kills)
	if kills == 0 {
		t.Error("the tool was never killed on the way")
	}
}

// TestDefragmentOnFullVolume: without room for a copy the tool says so, in one line, takes nothing, and leaves the member as it was.
func TestDefragmentOnFullVolume(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.New(t, cluster.Config{Nodes: 1, Flags: []string{"--disk-ballast-bytes=-1", "--initial-compression=false"}})
	n := c.Nodes[0]
	mountVolume(t, n.Dir)
	c.StartAll()
	value := strings.Repeat("v", 1<<20)
	for i := range 60 {
		if _, err := c.Client().Put(t.Context(), fmt.Sprint(i), value); err != nil {
			t.Fatal(err)
		}
	}
	n.Stop()
	filler := fillVolume(t, n.Dir)
	for _, free := range []int64{0, 50 << 20} { // room for nothing, and for a part of the copy
		info, err := os.Stat(filler)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(filler, info.Size()-free); err != nil {
			t.Fatal(err)
		}
		r := offlineTool(t, 2, "defrag", "--data-dir", n.Dir)
		if strings.Count(r.Stderr, "\n") != 2 || !strings.Contains(r.Stderr, "no space left on device") {
			t.Errorf("with %d bytes free:\n%s", free, r.Stderr)
		}
		stateFile(t, n) // the only one
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	n.Restart()
	if got, err := c.Client().Get(t.Context(), "", clientv3.WithPrefix(), clientv3.WithCountOnly()); err != nil || got.Count != 60 {
		t.Errorf("read what was there: %v, %v", got, err)
	}
	n.Stop()
	offlineTool(t, 0, "defrag", "--data-dir", n.Dir)
}

func stateBytes(t *testing.T, n *cluster.Node) int64 {
	t.Helper()
	info, err := os.Stat(filepath.Join(n.Dir, stateFile(t, n)))
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}
