package prometheus

import (
	"os"
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/cog/plugins"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"

	"github.com/quorumkv/quorumkv/test/deploy/monitoring"
)

// TestSchema: the dashboard has every field that Grafana's own schema wants, and no other.
func TestSchema(t *testing.T) {
	text, err := os.ReadFile(root + "/" + monitoring.DashboardFile)
	if err != nil {
		t.Fatal(err)
	}
	plugins.RegisterDefaultPlugins()
	var d dashboard.Dashboard
	if err := d.UnmarshalJSONStrict(text); err != nil && err.Error() != "" { // it returns an empty list of errors if all is well
		t.Error(err)
	}
	if err := d.Validate(); err != nil {
		t.Error(err)
	}
}
