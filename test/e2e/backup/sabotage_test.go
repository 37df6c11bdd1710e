package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestStatusPredictsRestore is TestSabotage of internal/backup with the commands, which also choose the chain. Whenever the status with
// the key succeeds, the restore must too, with every key.
func TestStatusPredictsRestore(t *testing.T) {
	t.Parallel()
	for _, d := range []struct{ bucket, encrypted bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", d), func(t *testing.T) {
			t.Parallel()
			s, random := newSite(t), testkit.Rand(t)
			h, to := s.host(t, s.bucket.Env()), filepath.Join(t.TempDir(), "backup")
			dir := to
			if d.bucket {
				to, dir = s.bucket.URL("backup"), filepath.Join(s.bucket.Dir, "backup")
			}
			if !d.encrypted {
				h = newHost(t, s.bucket.Env()).near(s.cluster)
			}
			var keys int64
			predicts := func(what string) bool {
				status := h.try("backup", "status", to)
				if got, r := h.restore(to); status.Code == 0 && (r.Code != 0 || got.Keys != got.Chain.LastRevision-1) {
					t.Fatalf("%s, and the status is\n%sbut the restore says\n%s%s", what, status.Stdout, r.Stdout, r.Stderr)
				}
				return status.Code == 0
			}
			for step := range testkit.Size(3, 6) {
				for range 2 {
					keys++
					put(t, s.cluster, fmt.Sprint("key", keys), "value")
				}
				if step == 1 { // so that there is an older chain to fall back to
					_, err := s.cluster.Client().Compact(t.Context(), keys+1)
					must(t, err)
				}
				if log := h.catchUp(to); !predicts("nothing is harmed") {
					t.Fatalf("the status fails after a restart:\n%s", log)
				}
				chains, _ := filepath.Glob(filepath.Join(dir, "2*"))
				objects, _ := filepath.Glob(filepath.Join(chains[len(chains)-1], "*"))
				object := objects[random.IntN(len(objects))]
				intact, err := os.ReadFile(object)
				must(t, err)
				other, err := os.ReadFile(objects[random.IntN(len(objects))])
				must(t, err)
				must(t, os.Remove(object))
				predicts(object + " is withheld")
				for _, content := range [][]byte{other, intact[:len(intact)/2]} {
					must(t, os.WriteFile(object, content, 0o600))
					predicts(object + " is replaced")
				}
				must(t, os.WriteFile(object, intact, 0o600))
			}
		})
	}
}
