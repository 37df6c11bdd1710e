package backups

import (
	"context"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// TestTimeoutIsNamed: hints describe the members after the timeout, when they may be up again.
func TestTimeoutIsNamed(t *testing.T) {
	err := exit.Errorf(exit.Failure, "%w", context.DeadlineExceeded).Hint("kv1 answers now")
	if got := inWords("", err); !strings.HasPrefix(got, "no member responded in time") || !strings.Contains(got, "kv1 answers now") {
		t.Error(got)
	}
}
