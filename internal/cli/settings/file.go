package settings

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/quorumkv/quorumkv/internal/cli/values"
)

// configFile is what a configuration file says, and what is wrong in it.
type configFile struct {
	path     string
	values   source
	problems []error
	// discovery has the keys of the section discovery-config that have a value. Whether they are a mistake depends on the data directory.
	discovery []fileKey
}

// fileKey is a key with its section, and its place for messages.
type fileKey struct{ name, where string }

// readFile reads a configuration file: YAML (so JSON as well) with one key for each setting, named as the flag. As in etcd
// a list may be one text with commas, and durations may be integers: nanoseconds, but milliseconds for heartbeat-interval
// and election-timeout. Unlike in etcd a file does not switch off flags and environment, and an unknown key is an error.
func readFile(path string) (*configFile, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read --config-file: %w", err)
	}
	root, err := parseConfig(path, data)
	if err != nil {
		return nil, err
	}
	f := &configFile{path: path, values: source{}}
	if root == nil {
		return f, nil
	}
	lines := map[string]int{}
	for i := 0; i < len(root.Content); i += 2 {
		key, node := root.Content[i], root.Content[i+1]
		name := presentName(values.Bare(key.Value))
		if first, ok := lines[name]; ok {
			f.wrong(key, "%s is already set on line %d", values.Bare(key.Value), first)
			continue
		}
		lines[name] = key.Line
		f.add(key, name, values.Bare(key.Value), node)
	}
	return f, nil
}

// wrong adds a problem with the line of its key.
func (f *configFile) wrong(key *yaml.Node, format string, args ...any) {
	f.problems = append(f.problems, fmt.Errorf("%s: "+format, append([]any{f.line(key)}, args...)...))
}

func (f *configFile) line(key *yaml.Node) string { return fmt.Sprintf("%s:%d", f.path, key.Line) }

// add takes the value of one key. written is what the key is called in the file, with the section that it stands in.
func (f *configFile) add(key *yaml.Node, name, written string, node *yaml.Node) {
	if name == discoverySection {
		f.addDiscovery(key, written, node)
		return
	}
	if _, ok := sections[name]; ok && node.Kind == yaml.MappingNode {
		for i := 0; i < len(node.Content); i += 2 {
			inner := node.Content[i]
			key := values.Bare(inner.Value)
			f.add(inner, nameInSection(name, key), written+"."+key, node.Content[i+1])
		}
		return
	} else if ok {
		if node.Kind != yaml.ScalarNode || node.Value != "" && node.Tag != "!!null" {
			f.wrong(key, "%s is a section: write its settings below it, indented", written)
		}
		return
	}
	kind, ok := kindOf(name)
	if !ok {
		f.wrong(key, "unknown key %q%s", written, suggestKey(name, written))
		return
	}
	text, err := nodeText(node, kind)
	if err != nil {
		f.wrong(key, "%s: %w", written, err)
		return
	}
	g := newGiven(text, f.line(key)+": "+written, operator)
	if node.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0 {
		g.text = text // YAML has taken off one pair of quotes: what is left was meant
	}
	if g.text != "" {
		f.values[name] = g
	}
}

// nodeText is a node's value in the form that flags take. A missing value is the empty text, which counts as not given.
func nodeText(node *yaml.Node, kind string) (string, error) {
	switch node.Kind {
	case yaml.ScalarNode:
		if node.Tag == "!!null" {
			return "", nil
		}
		if text, whole := wholeNumber(node.Value); whole && kind == kindDuration && node.Tag != "!!str" {
			return text + "ns", nil
		}
		return node.Value, nil
	case yaml.SequenceNode:
		var words []string
		for _, item := range node.Content {
			text, err := nodeText(item, kind)
			if err != nil {
				return "", err
			}
			words = append(words, text)
		}
		return strings.Join(words, ","), nil
	}
	return "", errors.New("expected a single value or a list, not a nested section or an alias")
}

// addDiscovery records the values of a section that are neither empty nor false. etcd's sample file has only empty ones.
func (f *configFile) addDiscovery(key *yaml.Node, written string, node *yaml.Node) {
	empty := true
	switch node.Kind {
	case yaml.ScalarNode:
		on, err := values.Switch(node.Value)
		empty = node.Tag == "!!null" || node.Value == "" || (err == nil && !on)
	case yaml.MappingNode:
		for i := 0; i < len(node.Content); i += 2 {
			inner := node.Content[i]
			f.addDiscovery(inner, written+"."+inner.Value, node.Content[i+1])
		}
	case yaml.SequenceNode, yaml.AliasNode:
		empty = len(node.Content) == 0 && node.Kind == yaml.SequenceNode
	}
	if !empty {
		f.discovery = append(f.discovery, fileKey{written, f.line(key) + ": " + written})
	}
}
