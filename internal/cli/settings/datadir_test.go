package settings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// create makes files in the working directory, and directories for the paths that end with a slash.
func create(t *testing.T, paths ...string) {
	t.Helper()
	for _, path := range paths {
		dir, file := filepath.Split(path)
		err := os.MkdirAll(filepath.Clean(dir), 0o700)
		if err == nil && file != "" {
			err = os.WriteFile(path, []byte("content"), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// createEtcdData makes the files by which a data directory of etcd is recognized.
func createEtcdData(t *testing.T, dir string) {
	t.Helper()
	create(t, dir+"/member/snap/db", dir+"/member/wal/0000000000000000-0000000000000000.wal")
}

func TestDefaultDataDirectory(t *testing.T) {
	const image = "QUORUMKV_DEFAULT_DATA_DIR=volume"
	for _, c := range []struct {
		existing, environ  string
		asQuorumKV, asEtcd string
		warning            string
	}{
		{asQuorumKV: "default.quorumkv", asEtcd: "default.etcd"},
		{existing: "default.etcd/", asQuorumKV: "default.etcd", asEtcd: "default.etcd"},
		{existing: "default.quorumkv/", asQuorumKV: "default.quorumkv", asEtcd: "default.quorumkv"},
		{existing: "default.quorumkv/ default.etcd/", asQuorumKV: "default.quorumkv", asEtcd: "default.quorumkv", warning: "also exists"},
		{existing: "default.etcd/", environ: "ETCD_NAME=n1", asQuorumKV: "n1.quorumkv", asEtcd: "n1.etcd"},
		{existing: "'n1'.etcd/", environ: "ETCD_NAME='n1'", asQuorumKV: "'n1'.etcd", asEtcd: "'n1'.etcd", warning: "includes the quotes"},
		{existing: "default.etcd/", environ: "ETCD_DATA_DIR=given", asQuorumKV: "given", asEtcd: "given"},
		{environ: image, asQuorumKV: "volume", asEtcd: "volume"},
		{existing: "default.etcd/", environ: image, asQuorumKV: "default.etcd", asEtcd: "default.etcd"},
		{existing: "default.etcd/ volume/", environ: image, asQuorumKV: "volume", asEtcd: "volume", warning: "also exists"},
	} {
		t.Run(c.existing+c.environ, func(t *testing.T) {
			t.Chdir(t.TempDir())
			create(t, strings.Fields(c.existing)...)
			for namedEtcd, want := range map[bool]string{false: c.asQuorumKV, true: c.asEtcd} {
				cfg, warnings, err := loadWith(nil, strings.Fields(c.environ), namedEtcd, noDNS)
				warning := strings.Join(warnings, "\n")
				if err != nil || cfg.DataDir != want || cfg.EtcdLayout != namedEtcd ||
					!strings.Contains(warning, c.warning) || (warning == "") != (c.warning == "") {
					t.Errorf("named etcd %t: got %s, layout %t, %q, %v; want %s", namedEtcd, cfg.DataDir, cfg.EtcdLayout, warning, err, want)
				}
			}
		})
	}
}

// Debian's unit sets ETCD_DATA_DIR, which etcd ignores if it has a configuration file.
func TestVariableDoesNotHideEtcdData(t *testing.T) {
	for text, used := range map[string]string{"data-dir: used\n": "used", "name: n1\n": "n1.etcd"} {
		t.Chdir(t.TempDir())
		args, environ := []string{"--config-file", writeConfig(t, text)}, []string{"ETCD_DATA_DIR=unit"}
		if _, _, err := loadArgs(args, environ); err != nil {
			t.Errorf("%swithout data: %v", text, err)
		}
		createEtcdData(t, used)
		if _, _, err := loadArgs(args, environ); !strings.HasPrefix(errorText(err), "ETCD_DATA_DIR: unit has no data, but "+used+" does") {
			t.Errorf("%swith data in %s: %v", text, used, err)
		}
		if _, _, err := loadArgs(append(args, "--data-dir=unit"), environ); err != nil {
			t.Errorf("%swith the flag: %v", text, err)
		}
		createEtcdData(t, "unit")
		if _, _, err := loadArgs(args, environ); err != nil {
			t.Errorf("%swith data in both: %v", text, err)
		}
	}
}
