package settings

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/quorumkv/quorumkv/internal/cli/values"
	"github.com/quorumkv/quorumkv/internal/env"
)

// configFile is what a configuration file says, and what is wrong in it.
type configFile struct {
	path     string
	lenient  bool // what etcd ignores in a file is a warning instead of an error
	values   source
	problems []error
	warnings []string
	// discovery has the keys of the section discovery-config that have a value. Whether they are a mistake depends on the data directory.
	discovery []fileKey
}

// fileKey is a key with its section, and its place for messages.
type fileKey struct{ name, where string }

// readFile reads a configuration file: YAML (so JSON as well) with one key for each setting, named as the flag. As in etcd
// a list may be one text with commas, and durations may be integers: nanoseconds, but milliseconds for heartbeat-interval
// and election-timeout. Unlike in etcd a file does not switch off flags and environment, and an unknown or repeated key is an error
// unless lenient is set.
func readFile(path string, lenient bool) (*configFile, error) {
	data, err := os.ReadFile(path)
	if err != nil && strings.ContainsAny(path, "\n{") { // the settings may include secrets
		return nil, errors.New("--config-file takes the path of a file, not its content")
	}
	if err != nil {
		return nil, fmt.Errorf("read --config-file: %w", err)
	}
	env.SyncConfig(path)
	root, err := parseConfig(path, data)
	if err != nil {
		return nil, err
	}
	f := &configFile{path: path, lenient: lenient, values: source{}}
	if root == nil {
		return f, nil
	}
	last := map[string]*yaml.Node{}
	for i := 0; i < len(root.Content); i += 2 {
		key := root.Content[i]
		if earlier, ok := last[keyName(key)]; ok {
			f.tolerate(key, "the last one is used", "%s is already set on line %d", values.Bare(key.Value), earlier.Line)
		}
		last[keyName(key)] = key
	}
	for i := 0; i < len(root.Content); i += 2 {
		if key, node := root.Content[i], root.Content[i+1]; last[keyName(key)] == key {
			f.add(key, keyName(key), values.Bare(key.Value), cmp.Or(node.Alias, node))
		}
	}
	return f, nil
}

// keyName returns the setting of a key. Like etcd, it ignores case.
func keyName(key *yaml.Node) string { return presentName(strings.ToLower(values.Bare(key.Value))) }

// tolerate reports a mistake with which etcd starts. A merge key is no such mistake, because etcd applies its settings.
func (f *configFile) tolerate(key *yaml.Node, effect, format string, args ...any) {
	if !f.lenient || key.Tag == "!!merge" {
		f.wrong(key, format, args...)
		return
	}
	f.warnings = append(f.warnings, fmt.Sprintf("%s: %s (%s, as in etcd)", f.line(key), fmt.Sprintf(format, args...), effect))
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
			f.add(inner, nameInSection(name, keyName(inner)), written+"."+values.Bare(inner.Value), node.Content[i+1])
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
		f.tolerate(key, "it is ignored", "unknown key %q%s", written, suggestKey(name, written))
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
	if g.text == "" {
		return
	}
	switch earlier, ok := f.values[name]; {
	case !ok || earlier.text == g.text:
	case strings.HasSuffix(earlier.where, ": "+written): // a section repeats a key, and etcd takes the last value too
		f.warnings = append(f.warnings, fmt.Sprintf("%s overrides %s, which has a different value", g.where, earlier.where))
	default: // etcd reads only one of the two keys, so the other could turn off what etcd enforced
		f.problems = append(f.problems, fmt.Errorf("%s contradicts %s.\nRemove one of them", g.where, earlier.where))
	}
	f.values[name] = g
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
	case yaml.MappingNode:
		if kind != kindPriority {
			break
		}
		var pairs []string
		for pair := range slices.Chunk(node.Content, 2) {
			pairs = append(pairs, pair[0].Value+"="+pair[1].Value)
		}
		return strings.Join(pairs, ","), nil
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
