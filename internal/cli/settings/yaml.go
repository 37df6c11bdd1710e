package settings

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/quorumkv/quorumkv/internal/wire/utf16text"
)

// parseConfig returns the mapping that a configuration file is, or nil if it has nothing. Files come out of editors, web
// pages and chats: what YAML refuses for its encoding or its spaces alone is read all the same.
func parseConfig(path string, data []byte) (*yaml.Node, error) {
	text, err := decodeText(path, data)
	if err != nil {
		return nil, err
	}
	root, err := parseYAML(path, text)
	if err != nil {
		if again, errAgain := parseYAML(path, plainSpaces(text)); errAgain == nil {
			return again, nil
		}
		if cause := missingSpace(path, plainSpaces(text)); cause != nil {
			return nil, cause
		}
		if strings.Contains(text, "\n\t") {
			return nil, fmt.Errorf("%w; indent with spaces instead of tabs", err)
		}
	}
	return root, err
}

func parseYAML(path, text string) (*yaml.Node, error) {
	var doc yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(text))
	if err := decoder.Decode(&doc); errors.Is(err, io.EOF) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read --config-file %s: %w", path, err)
	}
	if err := decoder.Decode(new(yaml.Node)); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read --config-file %s: the file must contain exactly one YAML document", path)
	}
	root := doc.Content[0]
	if root.Kind == yaml.ScalarNode && root.Tag == "!!null" {
		return nil, nil
	}
	if root.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%s:%d: expected lines such as \"name: node1\"", path, root.Line)
	}
	return root, nil
}

// missingSpace finds the first setting that is written as in a file of variables, or without the space behind its colon. YAML
// takes that for text, and complains of the line below it.
func missingSpace(path, text string) error {
	names := fileNames()
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		end := strings.IndexAny(line, ":=")
		if end < 0 || !slices.Contains(names, strings.TrimSpace(line[:end])) {
			continue
		}
		if value := line[end+1:]; line[end] == '=' || value != "" && value[0] != ' ' {
			if strings.HasSuffix(line[:end], "-token") || strings.HasSuffix(line[:end], "-password") {
				line, value = line[:end+1]+"VALUE", "VALUE"
			}
			want := strings.TrimSpace(line[:end]) + ": " + strings.TrimSpace(value)
			return fmt.Errorf("%s:%d: %q must be %q", path, i+1, line, want)
		}
	}
	return nil
}

// decodeText takes UTF-8, and UTF-16 as Windows writes it. No other encoding can be told from the next: it is refused,
// unless it only shows in comments.
func decodeText(path string, data []byte) (string, error) {
	if order := utf16Order(data); order != nil {
		data = utf16text.Decode(data, order)
	}
	data = bytes.TrimPrefix(data, []byte("\ufeff"))
	if utf8.Valid(data) {
		return string(data), nil
	}
	lines := bytes.SplitAfter(data, []byte("\n"))
	for i, line := range lines {
		switch {
		case utf8.Valid(line):
		case bytes.HasPrefix(bytes.TrimSpace(line), []byte("#")):
			lines[i] = bytes.ToValidUTF8(line, []byte("?"))
		default:
			valid := bytes.IndexFunc(line, func(r rune) bool { return r == utf8.RuneError })
			return "", fmt.Errorf("%s:%d: byte %#x is not valid UTF-8: save the file as UTF-8", path, i+1, line[valid])
		}
	}
	return string(bytes.Join(lines, nil)), nil
}

// utf16Order returns the byte order of UTF-16, or nil for anything else. Without a byte order mark the first character
// tells: a configuration begins with an ASCII one, of which UTF-16 makes a zero and itself.
func utf16Order(data []byte) binary.ByteOrder {
	if order := utf16text.ByteOrder(data); order != nil {
		return order
	}
	switch {
	case len(data) < 2:
	case data[0] != 0 && data[1] == 0:
		return binary.LittleEndian
	case data[0] == 0 && data[1] != 0:
		return binary.BigEndian
	}
	return nil
}

// plainSpaces makes plain spaces of all others and of tabs, drops invisible characters, and empties the lines that fence a
// text in Markdown. Lines keep their numbers.
func plainSpaces(text string) string {
	text = strings.Map(func(r rune) rune {
		switch {
		case r == '\n', r == '\r':
		case r == '\t', unicode.Is(unicode.Zs, r):
			return ' '
		case unicode.Is(unicode.Cf, r), unicode.IsControl(r):
			return -1
		}
		return r
	}, text)
	lines := strings.SplitAfter(text, "\n")
	for i, line := range lines {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			lines[i] = "\n"
		}
	}
	return strings.Join(lines, "")
}
