package e2e

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestUsersDocument runs the commands of docs/authentication.md, "Password authentication". They lead from an empty cluster to one in which
// each application sees only its own keys.
func TestUsersDocument(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	commands := testkit.ShellBlocks(t, "../../docs/authentication.md", "Password authentication")
	c := cluster.Start(t, cluster.Config{})
	shell := func(commands, stdin string) (output string, err error) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		sh := exec.CommandContext(ctx, "sh", "-ec", commands)
		sh.Env = []string{
			"HOME=" + t.TempDir(), "PATH=" + filepath.Dir(quorumctlPath(t)) + ":/usr/bin:/bin", "QUORUMCTL_ENDPOINTS=" + strings.Join(c.Endpoints(), ","),
		}
		sh.Stdin = strings.NewReader(stdin)
		all, err := sh.CombinedOutput()
		return string(all), err
	}
	// Each new password is asked for twice, and that of billing once more at its first write.
	if output, err := shell(commands[0], "r\nr\nb\nb\ns\ns\nb\n"); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	for _, try := range []struct {
		command, password string
		permitted         bool
	}{
		{"quorumctl --user billing get billing/ --prefix", "b", true},
		{"quorumctl --user shop put shop/greeting hello", "s", true},
		{"quorumctl --user shop get billing/ --prefix", "s", false},
		{"quorumctl --user billing get '' --prefix", "b", false},
		{"quorumctl --user root get '' --prefix", "r", true},
	} {
		output, err := shell(try.command, try.password+"\n")
		if denied := strings.Contains(output, "permission denied"); (err == nil) != try.permitted || denied == try.permitted {
			t.Errorf("%s: %v\n%s", try.command, err, output)
		}
	}
	if output, err := shell("quorumctl get billing/greeting", ""); err == nil {
		t.Errorf("without a name:\n%s", output)
	}
}
