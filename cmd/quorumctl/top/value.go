package top

import (
	"bytes"
	"encoding/hex"
	"encoding/json"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/kubeobject"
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
	secrets bool // whether the values of Secrets may be seen
}

func (r renderer) render(value []byte) string {
	concealed := !r.secrets && kubeobject.IsSecret(value) // whatever the format
	if concealed || r.format == automatic {
		if text := kubeobject.YAML(value, concealed); text != "" {
			return text
		}
	}
	switch {
	case concealed:
		return kubeobject.Hidden
	case r.format == asText:
		return string(value)
	case r.format == asHex || !display.IsText(value):
		return hex.Dump(value)
	}
	var indented bytes.Buffer
	if shallowJSON(value) && json.Indent(&indented, value, "", "  ") == nil {
		return indented.String()
	}
	return string(value)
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
