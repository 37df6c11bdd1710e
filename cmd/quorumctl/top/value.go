package top

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"unicode/utf8"
)

type format int

const (
	automatic format = iota
	asText
	asJSON
	asHex
)

var formatNames = [...]string{"auto", "text", "JSON", "hex"}

// mostDepth bounds how deep values are unfolded: indentation grows with the square of it.
const mostDepth = 64

// renderer turns values into lines. They are still untrusted.
type renderer struct {
	format  format
	names   *fieldNames // nil: fields of Kubernetes' objects keep their numbers
	secrets bool        // whether the values of Secrets may be seen
}

func (r renderer) render(value []byte) string {
	concealed := !r.secrets && isSecret(value) // whatever the format
	if concealed || r.format == automatic {
		if text, ok := r.names.describe(value, concealed); ok {
			return text
		}
	}
	switch {
	case concealed:
		return hidden
	case r.format == asText:
		return string(value)
	case r.format == asHex || !isText(value):
		return hex.Dump(value)
	}
	var indented bytes.Buffer
	if shallowJSON(value) && json.Indent(&indented, value, "", "  ") == nil {
		return indented.String()
	}
	return string(value)
}

func isText(data []byte) bool {
	return utf8.Valid(data) && !bytes.ContainsFunc(data, func(r rune) bool {
		return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0x7f
	})
}

// shallowJSON is true of JSON that is not nested too deeply.
func shallowJSON(data []byte) bool {
	if !json.Valid(data) {
		return false
	}
	tokens := json.NewDecoder(bytes.NewReader(data))
	tokens.UseNumber()
	for depth := 0; depth <= mostDepth; {
		switch token, err := tokens.Token(); {
		case err != nil:
			return true
		case token == json.Delim('[') || token == json.Delim('{'):
			depth++
		case token == json.Delim(']') || token == json.Delim('}'):
			depth--
		}
	}
	return false
}
