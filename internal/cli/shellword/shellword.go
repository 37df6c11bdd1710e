// Package shellword writes words for the commands that the programs show to be copied into a shell.
package shellword

import (
	"fmt"
	"regexp"
	"strings"
)

// plain are the characters that every shell takes as they are.
const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-"

// control matches the characters that a terminal would act on. A line feed stays, because a command substitution would drop it.
var control = regexp.MustCompile(`[\x01-\x09\x0b-\x1f\x7f-\x9f]+`)

// Quote puts a word in quotes if a shell would change it otherwise. Control characters become a call of printf, as dash lacks $'...'.
func Quote(word string) string {
	if word != "" && strings.Trim(word, plain) == "" {
		return word
	}
	return "'" + control.ReplaceAllStringFunc(strings.ReplaceAll(word, "'", `'\''`), viaPrintf) + "'"
}

func viaPrintf(text string) string {
	var octal strings.Builder
	for _, b := range []byte(text) {
		fmt.Fprintf(&octal, `\%03o`, b)
	}
	return `'"$(printf '` + octal.String() + `')"'`
}
