package ownership

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestRecordFixture(t *testing.T) {
	fixture, err := os.ReadFile("testdata/owner-1")
	testkit.Must(t, err)
	dir := t.TempDir()
	load := func(content []byte) (record, bool) {
		testkit.Must(t, os.WriteFile(filepath.Join(dir, recordFile), content, 0o600))
		return loadRecord(dir)
	}
	want := record{incarnation: [16]byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}, dataDir: "/var/lib/quorumkv/data"}
	if got, ok := load(fixture); !ok || got != want {
		t.Fatalf("got %v, %t; want %v", got, ok, want)
	}
	for i := range fixture {
		flipped := slices.Clone(fixture)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{fixture[:i], flipped} {
			if _, ok := load(damaged); ok {
				t.Errorf("%q was accepted", damaged)
			}
		}
	}
}

func TestUnchangedRecordIsNotWritten(t *testing.T) {
	dir, r := t.TempDir(), record{dataDir: "/a \"b\"\n\xff"}
	testkit.Must(t, r.store(dir))
	testkit.Must(t, os.Mkdir(filepath.Join(dir, recordFile+".tmp"), 0o700)) // every write now fails, as on a full disk
	testkit.Must(t, r.store(dir))
	if (record{dataDir: "/other"}).store(dir) == nil {
		t.Error("the write did not fail")
	}
	if got, ok := loadRecord(dir); !ok || got != r {
		t.Errorf("got %v, %t; want %v", got, ok, r)
	}
}
