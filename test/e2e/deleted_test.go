package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// The open files of a single member are the last copy of its data.
func TestDeletedDirectoryTakesNoWritesAndCanBeSaved(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	n, file := c.Nodes[0], filepath.Join(t.TempDir(), "rescue.db")
	ctl := func(args ...string) cluster.Result {
		return cluster.Run(t, cluster.Quorumctl(t), append([]string{"--endpoints", n.ClientURL()}, args...), testkit.Timeout)
	}
	if r := ctl("put", "before", "1"); r.Code != 0 {
		t.Fatal(r.Stderr)
	}

	testkit.Must(t, os.RemoveAll(n.Dir))
	if r := ctl("put", "after", "1", "--command-timeout=2s"); r.Code == 0 {
		t.Error("a put into the deleted directory was acknowledged")
	}
	awaitOutput(t, c.Endpoints(), "doctor", 3, `CRITICAL \[data-directory\]`)
	awaitBody(t, n, "/livez", "^ok")
	if r := ctl("snapshot", "save", file); r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	if r := ctl("snapshot", "status", file, "-w", "json"); !strings.Contains(r.Stdout, `"revision":2,`) {
		t.Errorf("the snapshot does not have exactly the first put: %s%s", r.Stdout, r.Stderr)
	}
	n.Kill()
}
