package series

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func describe(all Series) string {
	var words []string
	for _, s := range all {
		words = append(words, fmt.Sprintf("%x:%d:%d", s.ClusterID, s.Revision, s.Keys))
	}
	return strings.Join(words, " ")
}

// TestRetention saves each CLUSTER:REVISION:KEYS in turn and keeps two, while the clock runs backwards.
func TestRetention(t *testing.T) {
	for name, c := range map[string]struct{ saved, kept, rivals string }{
		"growing":               {"a:2:1 a:3:2 a:3:2 a:9:1", "a:3:2 a:9:1", ""},
		"always empty":          {"a:1:0 a:1:0 b:1:0 c:1:0 c:1:0", "c:1:0 c:1:0", ""},
		"reinstalled and empty": {"a:8:3 a:9:4 b:1:0 b:1:0 b:1:0 c:1:0 c:1:0", "a:9:4 c:1:0 c:1:0", "a:9:4"},
		"reinstalled and used":  {"a:8:3 a:9:4 b:2:1 b:3:1 b:4:1", "a:9:4 b:3:1 b:4:1", "a:9:4"},
		"same ID, overtaken":    {"a:9:4 a:2:1 a:20:1 a:30:1 a:40:1", "a:9:4 a:2:1 a:30:1 a:40:1", "a:9:4"},
		"restored":              {"a:8:3 a:9:4 b:100:3 b:101:3 b:102:3", "a:9:4 b:101:3 b:102:3", ""},
		"all keys deleted":      {"a:8:3 a:9:4 a:10:0 a:10:0 a:10:0", "a:9:4 a:10:0 a:10:0", "a:9:4"},
		"deleted, reinstalled":  {"a:9:4 a:10:0 b:2:1 b:3:1 b:4:1", "a:9:4 a:10:0 b:3:1 b:4:1", "a:10:0 a:9:4"},
		"keys come and go":      {"a:2:1 a:3:0 a:4:1 a:5:0 a:6:1", "a:5:0 a:6:1", ""},
	} {
		store, now := objstore.NewDir(t.TempDir()), time.Now()
		var all Series
		for word := range strings.FieldsSeq(c.saved) {
			now = now.Add(-time.Hour)
			s := Snapshot{Time: all.NextTime(now)}
			_, err := fmt.Sscanf(word, "%x:%d:%d", &s.ClusterID, &s.Revision, &s.Keys)
			testkit.Must(t, err)
			testkit.Must(t, os.WriteFile(store.Path(s.Name()), nil, 0o600))
			testkit.Must(t, Prune(t.Context(), store, 2))
			all, err = List(t.Context(), store)
			testkit.Must(t, err)
		}
		if kept, rivals := describe(all), describe(all.Rivals()); kept != c.kept || rivals != c.rivals {
			t.Errorf("%s: kept %q with the rivals %q, want %q with %q", name, kept, rivals, c.kept, c.rivals)
		}
	}
}

func TestPruneLeavesOtherFiles(t *testing.T) {
	dir := t.TempDir()
	deleted := []string{"20260101T000000Z-a-r2-k1.db.age", "20260102T000000Z-a-r2-k1.db.age.123.part"}
	kept := []string{
		"00.db", "20260101T000000Z-a-r2-k1.db.copy", "20260103T000000Z-a-r3-k1.db.age", "20260104T000000Z-a-r3-k1.db.age.123.part", "mine-r2-k1.db",
	}
	for _, name := range slices.Concat(deleted, kept) {
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	testkit.Must(t, Prune(t.Context(), objstore.NewDir(dir), 1))
	entries, err := os.ReadDir(dir)
	if err != nil || !slices.EqualFunc(entries, kept, func(e os.DirEntry, name string) bool { return e.Name() == name }) {
		t.Errorf("left %v, %v; want %v", entries, err, kept)
	}
}
