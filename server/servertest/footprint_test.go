package servertest_test

import (
	"io/fs"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server"
	"github.com/quorumkv/quorumkv/server/servertest"
)

func TestMemberUsesLittleDisk(t *testing.T) {
	var dir string
	m := servertest.Start(t, func(cfg *server.Config) { dir = cfg.DataDir })
	_, err := m.Client().Put(t.Context(), "k", "v")
	testkit.Must(t, err)
	m.Stop()
	var size int64
	testkit.Must(t, filepath.Walk(filepath.Join(dir, "wal"), func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += info.Size()
		}
		return err
	}))
	if size > 4<<20 {
		t.Errorf("the WAL of a member with one key has %d bytes", size)
	}
}

func TestValueLargerThanASegment(t *testing.T) {
	m := servertest.Start(t, func(cfg *server.Config) { cfg.InitialCompression = false })
	value := strings.Repeat("v", 1400<<10)
	_, err := m.Client().Put(t.Context(), "k", value)
	testkit.Must(t, err)
	m.Restart()
	got, err := m.Client().Get(t.Context(), "k")
	testkit.Must(t, err)
	if got.Count != 1 || string(got.Kvs[0].Value) != value {
		t.Error("the value did not survive a restart")
	}
}

func TestClosedMembersReleaseTheirMemory(t *testing.T) {
	heapAfter := func(members int) int64 {
		for range members {
			var test fakeT
			_, err := servertest.Start(&test).Client().Put(t.Context(), "k", "v")
			test.finish()
			testkit.Must(t, err)
		}
		runtime.GC()
		runtime.GC() // a sync.Pool keeps its content for one collection
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	const members = 16
	before := heapAfter(1)
	if each := (heapAfter(members) - before) / members; each > 256<<10 {
		t.Errorf("each closed member retains %d bytes", each)
	}
}
