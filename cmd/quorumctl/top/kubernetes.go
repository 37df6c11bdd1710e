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
	o := newOrderedMap()
	o.set("apiVersion", apiVersion)
	o.set("kind", kind)
	if envelope, ok := bytes.CutPrefix(value, protobufMagic); ok {
		n = cmp.Or(n, &fieldNames{})
		typeName, known := n.Kinds[apiVersion+" "+kind]
		body := split(split(envelope).at(2).data)
		if !body.whole || conceal && !known { // without names, nobody knows which fields to hide
			return "", false
		}
		o.merge(n.object(body, cmp.Or(typeName, anyObject), 0))
	} else {
		decoder := json.NewDecoder(bytes.NewReader(value))
		decoder.UseNumber()
		if !shallowJSON(value) {
			return "", false
		}
		fields, _ := decodeOrdered(decoder).(*orderedMap)
		o.merge(fields)
	}
	metadata := o.child("metadata")
	metadata.replace("managedFields", "(left out)")
	if conceal {
		hideValues(o, "data")
		hideValues(o, "stringData")
		metadata.child("annotations").replace(lastApplied, hidden)
	}
	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if encoder.Encode(yamlNode(o)) != nil || encoder.Close() != nil {
		return "", false
	}
	return out.String(), true
}

func hideValues(o *orderedMap, field string) {
	values := o.child(field)
	if values == nil {
		o.replace(field, hidden)
		return
	}
	for _, name := range values.names {
		values.set(name, hidden)
	}
}
