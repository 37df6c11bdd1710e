package kubeobject

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// A member decodes values for the web UI, so no value may cost much more than a real object. Package top tests the rendering.
func TestLimits(t *testing.T) {
	wrap := func(number protowire.Number, content string) string {
		return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), content))
	}
	asJSON := func(spec string) string { return `{"apiVersion":"v1","kind":"Secret","spec":` + spec + `}` }
	asProtobuf := func(body string) string { return "k8s\x00" + wrap(1, wrap(1, "v1")+wrap(2, "Secret")) + wrap(2, body) }
	for name, c := range map[string]struct {
		excess int
		value  func(n int) string
	}{
		"JSON items":    {maxLines, func(n int) string { return asJSON("[" + strings.Repeat("1,", n) + "1]") }},
		"JSON depth":    {2 * maxDepth, func(n int) string { return asJSON(strings.Repeat("[", n) + strings.Repeat("]", n)) }},
		"lines of text": {maxLines, func(n int) string { return asJSON(`"` + strings.Repeat(`a\n`, n) + `"`) }},
		"fields":        {maxLines + 1, func(n int) string { return asProtobuf(strings.Repeat(wrap(9, ""), n)) }},
		"nested fields": {400, func(n int) string { return asProtobuf(strings.Repeat(wrap(9, strings.Repeat(wrap(2, ""), n)), n)) }},
	} {
		if YAML([]byte(c.value(20)), false) == "" {
			t.Errorf("%s: a small value is not rendered", name)
		}
		if large := []byte(c.value(c.excess)); YAML(large, false) != "" || !IsSecret(large) {
			t.Errorf("%s: a large value must not be rendered, and must remain a Secret", name)
		}
	}
}
