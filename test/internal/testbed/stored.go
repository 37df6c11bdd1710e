package testbed

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v4"
)

const (
	planSuffix = ".yaml"
	// repositoryRoot is relative to a suite's package.
	repositoryRoot = "../../.."
)

// A SuitePlan is a suite's own type of plan. Its exported fields are what a file holds.
type SuitePlan interface{ Validate() error }

// A Case is a plan with its origin.
type Case[P SuitePlan] struct {
	Plan P `yaml:",inline"`

	Name   string `yaml:"-"` // of the subtest
	option string // of the suite, which selects the case
}

// String returns the case as a file would hold it.
func (c Case[P]) String() string {
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	if err := encoder.Encode(c); err != nil {
		return fmt.Sprint("cannot encode the plan: ", err)
	}
	return text.String()
}

func parseCase[P SuitePlan](text []byte) (c Case[P], err error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&c); err != nil {
		return c, err
	}
	return c, c.Plan.Validate()
}

// load returns the case in a file, or the stored cases whose names match a pattern.
func (s Suite[P]) load(fileOrPattern string) (cases []Case[P], err error) {
	isFile := strings.HasSuffix(fileOrPattern, planSuffix)
	paths := []string{fileOrPattern}
	if !isFile {
		paths, _ = filepath.Glob(filepath.Join(s.Dir, fileOrPattern+planSuffix)) // a malformed pattern matches nothing
	} else if !filepath.IsAbs(fileOrPattern) {
		paths[0] = filepath.Join(repositoryRoot, fileOrPattern)
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("no plan in %s matches %q", s.Dir, fileOrPattern)
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		c, err := parseCase[P](text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		c.Name = strings.TrimSuffix(filepath.Base(path), planSuffix)
		c.option = "PLANS=" + c.Name
		if isFile {
			c.option = "PLANS=" + fileOrPattern
		}
		cases = append(cases, c)
	}
	return cases, nil
}
