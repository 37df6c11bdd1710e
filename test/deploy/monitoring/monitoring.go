// Package monitoring reads the files of deploy/prometheus and deploy/grafana, for tests.
//
// The tests do not cover rendering in Grafana.
package monitoring

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Alert is one alert of the rules.
type Alert struct {
	Name        string            `yaml:"alert"`
	Expr        string            `yaml:"expr"`
	Labels      map[string]string `yaml:"labels"`
	Annotations map[string]string `yaml:"annotations"`
}

// RulesFile is where the alerts are, seen from the repository's root.
const RulesFile = "deploy/prometheus/quorumkv.rules.yml"

// Alerts returns all alerts of the repository at root.
func Alerts(root string) (alerts []Alert, err error) {
	text, err := os.ReadFile(filepath.Join(root, RulesFile))
	if err != nil {
		return nil, err
	}
	var rules struct {
		Groups []struct {
			Rules []Alert `yaml:"rules"`
		} `yaml:"groups"`
	}
	if err := yaml.Unmarshal(text, &rules); err != nil {
		return nil, fmt.Errorf("%s: %w", RulesFile, err)
	}
	for _, g := range rules.Groups {
		alerts = append(alerts, g.Rules...)
	}
	return alerts, nil
}

// Dashboard is what tests want to know of one.
type Dashboard struct {
	Title      string  `json:"title"`
	UID        string  `json:"uid"`
	Panels     []Panel `json:"panels"`
	Templating struct {
		List []Variable `json:"list"`
	} `json:"templating"`
}

// Panel is one of a dashboard. A row is one too.
type Panel struct {
	ID         int        `json:"id"`
	Type       string     `json:"type"`
	Title      string     `json:"title"`
	Datasource Datasource `json:"datasource"`
	Place      struct {
		X, Y, W, H int
	} `json:"gridPos"`
	FieldConfig struct {
		Defaults struct {
			Mappings []struct {
				Options struct {
					Match  string
					Result struct{ Text, Color string }
				}
			}
		}
	}
	Targets []struct {
		Instant    bool       `json:"instant"`
		Range      bool       `json:"range"`
		RefID      string     `json:"refId"`
		Expr       string     `json:"expr"`
		Datasource Datasource `json:"datasource"`
	} `json:"targets"`
}

// Datasource says whom a panel asks.
type Datasource struct {
	Type string `json:"type"`
	UID  string `json:"uid"`
}

// Variable is what a reader of a dashboard can choose.
type Variable struct {
	Name       string     `json:"name"`
	Type       string     `json:"type"`
	Definition string     `json:"definition"`
	AllValue   string     `json:"allValue"`
	Datasource Datasource `json:"datasource"`
}

// DashboardFile is where the dashboard is, seen from the repository's root.
const DashboardFile = "deploy/grafana/quorumkv.json"

// ReadDashboard returns the dashboard of the repository at root.
func ReadDashboard(root string) (d Dashboard, err error) {
	text, err := os.ReadFile(filepath.Join(root, DashboardFile))
	if err != nil {
		return d, err
	}
	if err := json.Unmarshal(text, &d); err != nil {
		return d, fmt.Errorf("%s: %w", DashboardFile, err)
	}
	return d, nil
}

// Anchors returns the anchors that a page in Markdown has on GitHub, from its headings.
func Anchors(page string) map[string]bool {
	anchors, code := map[string]bool{}, false
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "```") {
			code = !code
		}
		marks, heading, found := strings.Cut(strings.TrimSpace(line), " ")
		if code || !found || strings.Trim(marks, "#") != "" {
			continue
		}
		anchors[strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-', r == '_', r >= 'a' && r <= 'z', r >= '0' && r <= '9':
				return r
			}
			return -1
		}, strings.ToLower(heading))] = true
	}
	return anchors
}
