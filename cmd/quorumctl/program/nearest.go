package program

import (
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/spelling"
)

// nearest returns the candidate that a user most likely meant by name, or "" when none is close. The first that name
// abbreviates wins.
func nearest(name string, candidates []string) string {
	abbreviated := slices.IndexFunc(candidates, func(c string) bool { return strings.HasPrefix(c, name) })
	if len(name) >= 3 && abbreviated >= 0 {
		return candidates[abbreviated]
	}
	return spelling.Nearest(name, candidates)
}
