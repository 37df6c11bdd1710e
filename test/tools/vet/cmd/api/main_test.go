package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// writeModule writes a module in which each file has the given declarations.
func writeModule(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	texts := map[string]string{"go.mod": "module " + strings.TrimSuffix(module, "/") + "\n\ngo 1.27.0\n"}
	for name, declarations := range files {
		if declarations != "" {
			texts[name] = "package " + filepath.Base(filepath.Dir(name)) + "\n\n" + declarations + "\n"
		}
	}
	for name, text := range texts {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestCheck(t *testing.T) {
	const importA = `import "` + module + `server/internal/a"; `
	released := map[string]string{
		"server/open.go":               `import "` + module + `lease"; func Open() { lease.Grant() }`,
		"server/drillpb/kv_grpc.pb.go": "type KVClient interface{ Get() }",
		"server/configfile/load.go":    "func Load() {}",
		"lease/lease.go":               "func Grant() {}",
		"server/drillpb/store.go":      "type Store interface{ Load() }",
		"server/internal/a/a.go":       "type Whole struct{ Key string }; type Empty struct{}",
		"server/row.go":                "type Row struct{ Key string }",
	}
	baseline := filepath.Join(t.TempDir(), "baseline.zip")
	if err := record(writeModule(t, released), baseline); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name, file, declarations, accepted string
		printed                            string
		fails                              bool
	}{
		{name: "new function", file: "server/start.go", declarations: "func Start() {}"},
		{name: "internal package removed", file: "server/internal/a/a.go"},
		{name: "undocumented package changed", file: "lease/lease.go", declarations: "func Grant(...int) {}"},
		{name: "type moved behind an alias", file: "server/row.go", declarations: importA + "type Row = a.Whole"},
		{name: "moved type lost a field", file: "server/row.go", declarations: importA + "type Row = a.Empty",
			printed: "server: Row.Key: removed\n", fails: true},
		{name: "new RPC", file: "server/drillpb/kv_grpc.pb.go", declarations: "type KVClient interface{ Get(); Put() }"},
		{name: "RPC removed", file: "server/drillpb/kv_grpc.pb.go", declarations: "type KVClient interface{}",
			printed: "server/drillpb: KVClient.Get: removed\n", fails: true},
		{name: "new method of a hand-written interface", file: "server/drillpb/store.go", declarations: "type Store interface{ Load(); Put() }",
			printed: "server/drillpb: Store.Put: added\n", fails: true},
		{name: "new parameter", file: "server/open.go", declarations: "func Open(int) {}",
			printed: "server: Open: changed from func() to func(int)\n", fails: true},
		{name: "package removed", file: "server/configfile/load.go", printed: "server/configfile: package removed\n", fails: true},
		{name: "accepted change", file: "server/configfile/load.go", accepted: "# comment\nserver/configfile: package removed\n"},
		{name: "stale exception", accepted: "server: package removed\n", fails: true},
		{name: "compile error", file: "server/start.go", declarations: "func Start() { undefined() }", fails: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			files := maps.Clone(released)
			files[tc.file] = tc.declarations
			var out strings.Builder
			err := check(&out, writeModule(t, files), baseline, tc.accepted)
			if (err != nil) != tc.fails || out.String() != tc.printed {
				t.Errorf("error %v and output %q, want failure %t and output %q", err, out.String(), tc.fails, tc.printed)
			}
		})
	}
}
