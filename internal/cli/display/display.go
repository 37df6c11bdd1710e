// Package display formats keys, sizes and lists for people. Key and Text return no control characters, so they are safe in a terminal.
package display

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// Key returns a key as it is if that is unambiguous, and as a quoted Go string otherwise.
func Key(key string) string {
	if quoted := strconv.Quote(key); len(quoted) != len(key)+2 || key == "" || strings.Contains(key, " ") {
		return quoted
	}
	return key
}

// Text escapes the characters of a message that are not printable.
func Text(text string) string {
	var out strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		if strconv.IsPrint(r) && r != utf8.RuneError {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(strconv.Quote(text[:size]), `"`))
		}
		text = text[size:]
	}
	return out.String()
}

// Bytes returns a size with three significant digits and a decimal unit.
func Bytes(bytes int64) string {
	n, units := float64(bytes), []string{"B", "kB", "MB", "GB", "TB", "PB", "EB"}
	for ; n >= 999.5; units = units[1:] {
		n /= 1000
	}
	return strconv.FormatFloat(n, 'g', 3, 64) + " " + units[0]
}

// Percent returns part as a percentage of whole, rounded down.
func Percent(part, whole int64) string {
	return strconv.Itoa(int(100*float64(part)/float64(max(whole, 1)))) + "%"
}

// List joins names: a, b and c.
func List(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}
