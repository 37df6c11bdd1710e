// Package values reads settings as people write them. Both programs take the same forms.
package values

import (
	"errors"
	"strconv"
	"strings"
	"unicode"
)

// Bare takes off what gets around a value unnoticed: spaces and line ends, invisible characters, and a pair of quotes, which
// docker --env-file and lists of arguments leave there.
func Bare(text string) string {
	text = strings.TrimFunc(text, invisible)
	for _, pair := range []struct{ open, end string }{{`"`, `"`}, {"'", "'"}, {"\u201c", "\u201d"}, {"\u2018", "\u2019"}} {
		inner, opened := strings.CutPrefix(text, pair.open)
		inner, ended := strings.CutSuffix(inner, pair.end)
		if opened && ended && !strings.Contains(inner, pair.open) {
			return strings.TrimFunc(inner, invisible)
		}
	}
	return text
}

// invisible holds for spaces of all kinds, line ends, byte order marks and the like.
func invisible(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// Switch takes Go's words and those of YAML 1.1, which etcd reads its file as.
func Switch(text string) (bool, error) {
	switch text = strings.ToLower(text); text {
	case "yes", "y", "on":
		return true, nil
	case "no", "n", "off":
		return false, nil
	}
	b, err := strconv.ParseBool(text)
	if err != nil {
		return false, errors.New("expected true or false")
	}
	return b, nil
}

// EnvPrefixes are the beginnings of the environment variables that configure a server, the stronger first. The second
// lets what was written for etcd go on working.
var EnvPrefixes = []string{"QUORUMKV_", "ETCD_"}
