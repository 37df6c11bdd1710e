package display

import (
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Lines escapes the control characters of a message, except for line feeds and tabs.
func Lines(text string) string {
	var out strings.Builder
	for {
		i := strings.IndexFunc(text, func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' })
		if i < 0 {
			return out.String() + text
		}
		control, size := utf8.DecodeRuneInString(text[i:])
		out.WriteString(text[:i] + Text(string(control)))
		text = text[i+size:]
	}
}

// LineWriter applies [Lines] to each write.
type LineWriter struct{ To io.Writer }

func (w LineWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.To, Lines(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
