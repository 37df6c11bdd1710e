package main

import (
	"fmt"

	"github.com/quorumkv/quorumkv/internal/cli/spelling"
)

// suggest returns "; did you mean X?" for the candidate closest to a misspelt word, or nothing when none is close.
// format shows the candidate the way the user would write it.
func suggest(word string, candidates []string, format string) string {
	near := spelling.Nearest(word, candidates)
	if near == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean "+format+"?", near)
}
