package settings

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestSampleConfiguration: the file that packages install works as it is, and so does each of its settings without the "# ".
func TestSampleConfiguration(t *testing.T) {
	const path = "../../../deploy/package/config.yaml"
	if _, warnings, err := loadArgs([]string{"--config-file", path}, nil); err != nil || len(warnings) > 0 {
		t.Errorf("as it is: %v, %v", warnings, err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var settings []string
	for _, line := range strings.Split(string(text), "\n") {
		if setting := regexp.MustCompile(`^# ( *[a-z-]+:( .*)?)$`).FindStringSubmatch(line); setting != nil {
			settings = append(settings, setting[1])
		}
	}
	if len(settings) < 20 {
		t.Fatalf("only %d settings: %q", len(settings), settings)
	}
	cfg, warnings, err := loadArgs([]string{"--config-file", writeConfig(t, strings.Join(settings, "\n")+"\n")}, nil)
	if err != nil || len(warnings) > 0 {
		t.Errorf("%v, %v", warnings, err)
	}
	if cfg.Name != "kv1" || len(cfg.InitialCluster) != 3 || cfg.ClientTLS.CertFile == "" {
		t.Errorf("%+v", cfg)
	}
}
