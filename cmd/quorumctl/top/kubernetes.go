package top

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
	hidden = "(hidden)"
	// lastApplied has a Secret's values too.
	lastApplied = "kubectl.kubernetes.io/last-applied-configuration"
)

type object = map[string]any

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

func isSecret(value []byte) bool {
	apiVersion, kind := identify(value)
	return apiVersion == "v1" && kind == "Secret"
}

// describe shows an object as kubectl does, in YAML. It returns false for what is none.
func (n *fieldNames) describe(value []byte, conceal bool) (string, bool) {
	apiVersion, kind := identify(value)
	if apiVersion == "" || kind == "" {
		return "", false
	}
	var o object
	if envelope, ok := bytes.CutPrefix(value, protobufMagic); ok {
		n = cmp.Or(n, &fieldNames{})
		typeName, known := n.Kinds[apiVersion+" "+kind]
		body := split(split(envelope).at(2).data)
		if !body.whole || conceal && !known { // without names, nobody knows which fields to hide
			return "", false
		}
		o = n.object(body, cmp.Or(typeName, anyObject), 0)
		o["apiVersion"], o["kind"] = apiVersion, kind
	} else {
		decoder := json.NewDecoder(bytes.NewReader(value))
		decoder.UseNumber()
		if !shallowJSON(value) || decoder.Decode(&o) != nil {
			return "", false
		}
	}
	metadata, _ := o["metadata"].(object)
	replace(metadata, "managedFields", "(left out)")
	if conceal {
		hideValues(o, "data")
		hideValues(o, "stringData")
		annotations, _ := metadata["annotations"].(object)
		replace(annotations, lastApplied, hidden)
	}
	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if encoder.Encode(withNumbers(o)) != nil || encoder.Close() != nil {
		return "", false
	}
	return out.String(), true
}

func replace(o object, name, text string) {
	if _, ok := o[name]; ok {
		o[name] = text
	}
}

func hideValues(o object, field string) {
	values, ok := o[field].(object)
	if !ok {
		replace(o, field, hidden)
	}
	for name := range values {
		values[name] = hidden
	}
}

// withNumbers keeps the numbers of JSON as they are written. YAML would take them for texts.
func withNumbers(value any) any {
	switch v := value.(type) {
	case json.Number:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: string(v)}
	case []any:
		for i := range v {
			v[i] = withNumbers(v[i])
		}
	case object:
		for name := range v {
			v[name] = withNumbers(v[name])
		}
	}
	return value
}
