package drills

import (
	"context"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/planted"
)

// TestPlantedBugs is the short form of `make suite NAME=zoo`, which tries the other bugs too.
func TestPlantedBugs(t *testing.T) {
	tree, err := planted.FindTree()
	testkit.Must(t, err)
	bugs, err := tree.Bugs()
	testkit.Must(t, err)
	for _, name := range []string{"acknowledge-before-commit", "minority-reads", "dropped-watch-event", "apply-twice"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, err := planted.Find(bugs, name)
			testkit.Must(t, err)
			server, err := tree.Build(t.TempDir(), planted.Server, b.Edits)
			testkit.Must(t, err)
			ctx, cancel := context.WithTimeout(context.Background(), limit)
			defer cancel()
			result, err := b.RunDrill(ctx, cluster.Quorumctl(t), server, reportDir(t))
			testkit.Must(t, err)
			if _, err := b.Violation(result); err != nil {
				t.Errorf("%s: %v", b.What, err)
			}
		})
	}
}
