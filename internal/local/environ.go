package local

import (
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/values"
)

// nodeEnvironment leaves out settings of the surrounding shell, which would go before the node's file.
func nodeEnvironment(environ []string) []string {
	var kept []string
	for _, entry := range environ {
		if !slices.ContainsFunc(values.EnvPrefixes, func(prefix string) bool { return strings.HasPrefix(entry, prefix) }) {
			kept = append(kept, entry)
		}
	}
	return kept
}
