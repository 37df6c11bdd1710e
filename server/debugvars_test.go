package server

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"testing"
)

// The command line and the expvar variables of a program that embeds a member can have its secrets.
func TestDebugVarsWithoutPprof(t *testing.T) {
	var vars map[string]any
	noErrors(t, json.Unmarshal(ask(testAPI(t, newSoloNode(t), testConfig()), http.MethodGet, "http://localhost/debug/vars").Body.Bytes(), &vars))
	if names := slices.Collect(maps.Keys(vars)); !slices.Equal(names, []string{"memstats"}) {
		t.Errorf("the variables are %q", names)
	}
}
