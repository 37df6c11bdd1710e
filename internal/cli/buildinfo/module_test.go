package buildinfo

import "testing"

func TestModuleSuffix(t *testing.T) {
	for version, want := range map[string]string{
		"v0.0.0-20261228092908-e3aa914e4e91": "+ge3aa914e", "v0.1.1-0.20261228092908-e3aa914e4e91": "+ge3aa914e", "v0.1.0": "", "(devel)": "",
	} {
		if got := moduleSuffix(version); got != want {
			t.Errorf("%s: got %q, want %q", version, got, want)
		}
	}
}
