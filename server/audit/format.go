package audit

import (
	"strconv"
	"strings"

	"github.com/quorumkv/quorumkv/storage/auth"
)

const (
	maxText = 256 // bytes of a name or a key
	maxKeys = 3
)

// format writes an entry, without its end. Refusals are the same if their second text is: time, revision and the client's port do not
// count.
func format(e *Entry, refused bool) (text []byte, same string) {
	text = make([]byte, 0, 320)
	text = append(text, `{"time":"`...)
	text = e.Time.UTC().AppendFormat(text, "2006-01-02T15:04:05.000000Z")
	text = append(text, `","revision":`...)
	text = strconv.AppendInt(text, e.Revision, 10)
	text = appendField(text, "address", e.Address)
	what := len(text)
	text = appendField(text, "caller", e.Caller)
	text = appendField(text, "method", e.Method)
	text = appendKeys(text, e.Keys)
	text = appendField(text, "result", ResultText(e.Result))
	if refused {
		same = host(e.Address) + string(text[what:])
	}
	return text, same
}

// end completes a line.
func end(text []byte, times, lost int) []byte {
	if times > 1 {
		text = append(text, `,"times":`...)
		text = strconv.AppendInt(text, int64(times), 10)
	}
	if lost > 0 {
		text = append(text, `,"lost":`...)
		text = strconv.AppendInt(text, int64(lost), 10)
	}
	return append(text, "}\n"...)
}

func appendField[T string | []byte](to []byte, name string, value T) []byte {
	to = append(to, `,"`...)
	to = append(to, name...)
	to = append(to, `":`...)
	return appendText(to, value)
}

// appendText writes text as a string of JSON in which a byte that is no printable ASCII, or a backslash, is \x and two digits. What
// follows maxText bytes is \... there, which nothing else can be.
func appendText[T string | []byte](to []byte, text T) []byte {
	const digits = "0123456789abcdef"
	cut := len(text) > maxText
	if cut {
		text = text[:maxText]
	}
	to = append(to, '"')
	for i := range len(text) {
		switch c := text[i]; {
		case c == '"':
			to = append(to, `\"`...)
		case c < ' ' || c > '~' || c == '\\':
			to = append(to, '\\', '\\', 'x', digits[c>>4], digits[c&15])
		default:
			to = append(to, c)
		}
	}
	if cut {
		to = append(to, `\\...`...)
	}
	return append(to, '"')
}

func appendKeys(to []byte, keys []auth.Range) []byte {
	if len(keys) == 0 {
		return to
	}
	to = append(to, `,"keys":[`...)
	for i, r := range keys[:min(len(keys), maxKeys)] {
		if i > 0 {
			to = append(to, ',')
		}
		to = append(to, `{"key":`...)
		to = appendText(to, r.Key)
		if len(r.End) > 0 {
			to = appendField(to, "range_end", r.End)
		}
		to = append(to, '}')
	}
	to = append(to, ']')
	if more := len(keys) - maxKeys; more > 0 {
		to = append(to, `,"more_keys":`...)
		to = strconv.AppendInt(to, int64(more), 10)
	}
	return to
}

// host is an address without its port, which is another one for each connection.
func host(address string) string {
	address, _, _ = strings.CutLast(address, ":")
	return address[:min(len(address), maxText)]
}
