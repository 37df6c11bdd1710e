package e2e

import (
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// quorumctlPath fails when the tool was not built: a test that nobody runs finds nothing.
func quorumctlPath(t *testing.T) string {
	t.Helper()
	return cluster.Quorumctl(t)
}
