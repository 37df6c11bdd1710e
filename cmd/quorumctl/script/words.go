package script

import (
	"strconv"
	"strings"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// Words cuts a line into words at white space. A word in double quotes is a Go string literal, one in single
// quotes is taken as it is; quotes mean something only at the beginning of a word. A quote that is never closed is
// skipped, as etcdctl does.
func Words(line string) ([]string, error) {
	var words []string
	for i := 0; i < len(line); {
		rest := line[i:]
		switch c := rest[0]; {
		case c == '"':
			end := closingQuote(rest)
			if end < 0 {
				i++
				continue
			}
			word, err := strconv.Unquote(rest[:end])
			if err != nil {
				return nil, exit.Errorf(exit.InvalidInput, "%w", err).
					Hint("%s is not a valid Go string literal; for a literal backslash, use single quotes", rest[:end])
			}
			words = append(words, word)
			i += end
		case c == '\'':
			length := strings.IndexByte(rest[1:], '\'')
			if length < 0 {
				i++
				continue
			}
			words = append(words, rest[1:1+length])
			i += length + 2
		case isBlank(c):
			i++
		default:
			end := strings.IndexFunc(rest, func(r rune) bool { return r < 0x80 && isBlank(byte(r)) })
			if end < 0 {
				end = len(rest)
			}
			words = append(words, rest[:end])
			i += end
		}
	}
	return words, nil
}

// closingQuote returns the length of the double-quoted literal at the beginning of s, or -1 when it is not closed.
func closingQuote(s string) int {
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return -1
}

func isBlank(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' && c != '\v' }
