package server

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
)

// GOMEMLIMIT shrinks the budgets that clients wait for, and not the one that rejects watches. A process reads it only once.
func TestGOMEMLIMITShrinksTheBudgets(t *testing.T) {
	const soft = 64 << 20
	if os.Getenv("GOMEMLIMIT") != fmt.Sprint(soft) {
		child := exec.CommandContext(testContext(t), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), fmt.Sprint("GOMEMLIMIT=", soft))
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	a := testAPI(t, newSoloNode(t), testConfig())
	for name, size := range map[string]struct{ got, want int64 }{
		"responses":              {a.responses.Size(), soft / 4},
		"requests":               {a.requests.Size(), soft / 8},
		"unread watch responses": {a.watches.BatchMemory, soft / 8},
		"watches":                {a.watches.WatcherMemory, resources.Limit() / 4},
	} {
		if size.got != size.want {
			t.Errorf("the budget for %s has %d bytes, want %d", name, size.got, size.want)
		}
	}
}
