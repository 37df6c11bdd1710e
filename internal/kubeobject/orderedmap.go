package kubeobject

import (
	"encoding/json"

	"go.yaml.in/yaml/v3"
)

// orderedMap keeps its fields in the order in which they were stored. A nil map has no fields.
type orderedMap struct {
	names  []string
	values map[string]any
}

func newOrderedMap() *orderedMap { return &orderedMap{values: make(map[string]any)} }

func (o *orderedMap) get(name string) (value any, ok bool) {
	if o != nil {
		value, ok = o.values[name]
	}
	return value, ok
}

// child returns nil unless the field is an object.
func (o *orderedMap) child(name string) *orderedMap {
	value, _ := o.get(name)
	inner, _ := value.(*orderedMap)
	return inner
}

func (o *orderedMap) set(name string, value any) {
	if _, ok := o.values[name]; !ok {
		o.names = append(o.names, name)
	}
	o.values[name] = value
}

// replace changes a field only if it exists.
func (o *orderedMap) replace(name string, value any) {
	if _, ok := o.get(name); ok {
		o.values[name] = value
	}
}

func (o *orderedMap) merge(other *orderedMap) {
	if other != nil {
		for _, name := range other.names {
			o.set(name, other.values[name])
		}
	}
}

// readJSON reads one value of JSON that is known to be valid.
func (d *decoder) readJSON(tokens *json.Decoder, depth int) any {
	if d.lines--; depth > maxDepth {
		d.lines = -1
	}
	token, _ := tokens.Token()
	switch token {
	case json.Delim('{'):
		o := newOrderedMap()
		for d.lines >= 0 && tokens.More() {
			key, _ := tokens.Token()
			name, _ := key.(string)
			o.set(name, d.readJSON(tokens, depth+1))
		}
		_, _ = tokens.Token()
		return o
	case json.Delim('['):
		list := []any{}
		for d.lines >= 0 && tokens.More() {
			list = append(list, d.readJSON(tokens, depth+1))
		}
		_, _ = tokens.Token()
		return list
	}
	return token
}

func yamlNode(value any) *yaml.Node {
	n := new(yaml.Node)
	switch v := value.(type) {
	case *orderedMap:
		n.Kind = yaml.MappingNode
		for _, name := range v.names {
			n.Content = append(n.Content, yamlNode(name), yamlNode(v.values[name]))
		}
	case []any:
		n.Kind = yaml.SequenceNode
		for _, item := range v {
			n.Content = append(n.Content, yamlNode(item))
		}
	case json.Number: // as it is written; Encode would quote it
		n.Kind, n.Value = yaml.ScalarNode, string(v)
	default:
		// Encode is slow, but quotes the words that YAML 1.1 takes for booleans.
		if text, ok := v.(string); ok && len(text) > len("yes") {
			n.SetString(text)
		} else if err := n.Encode(v); err != nil {
			n.SetString(err.Error())
		}
	}
	return n
}
