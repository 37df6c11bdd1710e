// Package kubeobject renders the objects that Kubernetes stores as YAML, for the web UI and `quorumctl top`. Values are untrusted input.
package kubeobject

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"

	"go.yaml.in/yaml/v3"
)

// API servers store most objects as protobuf behind these bytes, and the others as JSON.
var protobufMagic = []byte("k8s\x00")

const (
	// Hidden replaces the values of a Secret.
	Hidden = "(hidden)"
	// lastApplied has a Secret's values too.
	lastApplied = "kubectl.kubernetes.io/last-applied-configuration"

	// These bound the work for one value. Indentation grows with the square of the depth.
	maxDepth = 64
	maxLines = 100_000
)

// identify returns the version and kind of one of Kubernetes' objects, and empty texts for other values.
func identify(value []byte) (apiVersion, kind string) {
	if envelope, ok := bytes.CutPrefix(value, protobufMagic); ok {
		meta := split(split(envelope).at(1).data)
		return string(meta.at(1).data), string(meta.at(2).data)
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(value, &fields) != nil ||
		json.Unmarshal(fields["apiVersion"], &apiVersion) != nil || json.Unmarshal(fields["kind"], &kind) != nil {
		return "", ""
	}
	return apiVersion, kind
}

// IsSecret reports whether a value is a Secret, even one that [YAML] cannot render.
func IsSecret(value []byte) bool {
	apiVersion, kind := identify(value)
	return apiVersion == "v1" && kind == "Secret"
}

// decoder decodes one value.
type decoder struct {
	lines int // the remaining budget; negative if the value has exceeded a limit
}

// YAML renders an object as kubectl does. With conceal, it hides the values of a Secret. It returns "" for a value that is not an
// object, is malformed or exceeds the limits.
func YAML(value []byte, conceal bool) string {
	apiVersion, kind := identify(value)
	if apiVersion == "" || kind == "" {
		return ""
	}
	o := newOrderedMap()
	o.set("apiVersion", apiVersion)
	o.set("kind", kind)
	d := decoder{lines: maxLines - bytes.Count(value, []byte("\n")) - bytes.Count(value, []byte(`\n`))}
	if envelope, ok := bytes.CutPrefix(value, protobufMagic); ok {
		body := split(split(envelope).at(2).data)
		if !body.whole {
			return ""
		}
		kinds, _ := schema()
		o.merge(d.object(body, cmp.Or(kinds[apiVersion+" "+kind], anyObject), 0))
	} else {
		tokens := json.NewDecoder(bytes.NewReader(value))
		tokens.UseNumber()
		fields, _ := d.readJSON(tokens, 0).(*orderedMap)
		o.merge(fields)
	}
	if d.lines < 0 {
		return ""
	}
	metadata := o.child("metadata")
	metadata.replace("managedFields", "(left out)")
	if conceal {
		hideValues(o, "data")
		hideValues(o, "stringData")
		metadata.child("annotations").replace(lastApplied, Hidden)
	}
	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if encoder.Encode(yamlNode(o)) != nil || encoder.Close() != nil {
		return ""
	}
	return out.String()
}

func hideValues(o *orderedMap, field string) {
	values := o.child(field)
	if values == nil {
		o.replace(field, Hidden)
		return
	}
	for _, name := range values.names {
		values.set(name, Hidden)
	}
}
