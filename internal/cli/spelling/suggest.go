package spelling

import "fmt"

// Suggest returns "; did you mean X?" for the candidate closest to a misspelt word, or nothing when none is close.
// format shows the candidate the way the user would write it.
func Suggest(word string, candidates []string, format string) string {
	near := Nearest(word, candidates)
	if near == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean "+format+"?", near)
}
