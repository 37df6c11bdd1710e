// Package shellword writes words for the commands that the programs show to be copied into a shell.
package shellword

import "strings"

// plain are the characters that every shell takes as they are.
const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-"

// Quote puts a word in quotes if a shell would change it otherwise.
func Quote(word string) string {
	if word != "" && strings.Trim(word, plain) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
