package display

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Key returns a key as it is if that is unambiguous, and as a quoted Go string otherwise.
func Key(key string) string {
	if quoted := strconv.Quote(key); len(quoted) != len(key)+2 || key == "" || strings.Contains(key, " ") {
		return quoted
	}
	return key
}

// Text escapes the characters of a message that are not printable, and bytes that are not UTF-8.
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

// Printable is like [Text], but replaces bytes that are not UTF-8 with U+FFFD.
func Printable(text string) string { return Text(string([]rune(text))) }

// Escape is like [Text], but also escapes quotes and backslashes, as a Go string literal does.
func Escape(text string) string {
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}

// BlankControls replaces each control character with a space, so the text keeps its length.
func BlankControls(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
}

// ValidUTF8 escapes only bytes that are not UTF-8, so that keys which differ in them look different. It keeps control characters.
func ValidUTF8(text string) string {
	if utf8.ValidString(text) {
		return text
	}
	var out strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		if r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&out, `\x%02x`, text[0])
		} else {
			out.WriteRune(r)
		}
		text = text[size:]
	}
	return out.String()
}

// IsText reports whether data is UTF-8 without ASCII control characters other than tabs and line ends.
func IsText(data []byte) bool {
	return utf8.Valid(data) && !strings.ContainsFunc(string(data), func(r rune) bool {
		return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0x7f
	})
}
