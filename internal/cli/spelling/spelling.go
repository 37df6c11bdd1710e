// Package spelling finds the name that a user most likely meant by a misspelt one.
package spelling

import "strings"

// Nearest returns the candidate closest to name, or "" when none is close: at most a third of the letters may differ, or one
// of two. Of equally close candidates the first wins. Upper and lower case are equal, and so are underscores and dashes.
func Nearest(name string, candidates []string) string {
	best, limit := "", 1+len(name)/3
	if len(name) == 2 {
		limit = 2
	}
	for _, c := range candidates {
		if d := Distance(fold(name), fold(c)); d < limit {
			best, limit = c, d
		}
	}
	return best
}

func fold(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "-")) }

// Distance counts the letters to insert, delete or replace, and the neighbours to swap, to turn a into b.
func Distance(a, b string) int {
	before, row := []int(nil), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		next := make([]int, len(b)+1)
		next[0] = i
		for j := 1; j <= len(b); j++ {
			change := 1
			if a[i-1] == b[j-1] {
				change = 0
			}
			next[j] = min(row[j]+1, next[j-1]+1, row[j-1]+change)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				next[j] = min(next[j], before[j-2]+1)
			}
		}
		before, row = row, next
	}
	return row[len(b)]
}
