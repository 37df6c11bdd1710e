package configfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/server/configfile"
)

func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLoadIgnoresTheEnvironment(t *testing.T) {
	t.Setenv("QUORUMKV_NAME", "other")
	t.Setenv("ETCD_DATA_DIR", "other")
	cfg, warnings, err := configfile.Load(write(t, "name: n1\nelection-timeout: 700\nmax-wals: 5\n"))
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Name != "n1" || cfg.DataDir != "n1.quorumkv" || cfg.ElectionTimeout != 700*time.Millisecond {
		t.Errorf("name %q, data directory %q, election timeout %v", cfg.Name, cfg.DataDir, cfg.ElectionTimeout)
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], "max-wals") {
		t.Errorf("warnings %q, want one about max-wals", warnings)
	}
}

func TestLoadErrors(t *testing.T) {
	path := write(t, "data-dri: x\nmax-txn-ops: 0\n")
	want := path + `:1: unknown key "data-dri"; did you mean "data-dir"?` + "\n" + path + ":2: max-txn-ops 0 must be at least 1"
	if _, _, err := configfile.Load(path); err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
	if _, _, err := configfile.Load(path + ".missing"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing file: %v", err)
	}
	if _, _, err := configfile.Load(""); err == nil {
		t.Error("an empty path is accepted")
	}
}
