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

// With a configuration file, etcd ignores flags and variables, and Debian's unit always sets ETCD_DATA_DIR. It never reads QUORUMKV_ variables.
func TestSettingDoesNotHideEtcdData(t *testing.T) {
	for _, c := range []struct{ file, args, environ, where, own, etcds string }{
		{file: "data-dir: used", environ: "ETCD_DATA_DIR=unit", where: "ETCD_DATA_DIR", own: "unit", etcds: "used"},
		{file: "name: n1", environ: "ETCD_DATA_DIR=unit", where: "ETCD_DATA_DIR", own: "unit", etcds: "n1.etcd"},
		{file: "data-dir: used", environ: "QUORUMKV_DATA_DIR=new", where: "QUORUMKV_DATA_DIR", own: "new", etcds: "used"},
		{file: "data-dir: used", args: "--data-dir=other", where: "--data-dir", own: "other", etcds: "used"},
		{file: "log-level: info", environ: "ETCD_NAME=host", where: "the default", own: "host.etcd", etcds: "default.etcd"},
		{environ: "QUORUMKV_DATA_DIR=new ETCD_DATA_DIR=used", where: "QUORUMKV_DATA_DIR", own: "new", etcds: "used"},
		{environ: "QUORUMKV_NAME=new ETCD_NAME=n1", where: "the default", own: "new.etcd", etcds: "n1.etcd"},
	} {
		t.Run(c.file+" "+c.args+c.environ, func(t *testing.T) {
			t.Chdir(t.TempDir())
			args := strings.Fields(c.args)
			if c.file != "" {
				args = append(args, "--config-file", writeConfig(t, c.file))
			}
			check := func(state string, refused bool, more ...string) {
				t.Helper()
				_, _, err := loadWith(append(more, args...), strings.Fields(c.environ), true, noDNS)
				want := c.where + " selects the data directory " + c.own + ", but etcd would use " + c.etcds + ", which has data"
				if (err != nil) != refused || refused && !strings.HasPrefix(err.Error(), want) {
					t.Errorf("%s: %v", state, err)
				}
			}
			create(t, c.etcds+"/")
			check("no data anywhere", false)
			createEtcdData(t, c.etcds)
			check("bootstrap", true)
			check("join", false, "--join=http://127.0.0.1:1")
			if _, err := os.Stat(c.own); err == nil {
				t.Errorf("loading the settings created %s", c.own)
			}
			createEtcdData(t, c.own)
			check("takeover of the unused directory", true)

			if err := os.RemoveAll(c.own); err != nil {
				t.Fatal(err)
			}
			create(t, c.own+"/member/quorumkv/identity")
			check("restart", false)
		})
	}
}

func TestEtcdDataUnderAnotherPathIsNotHidden(t *testing.T) {
	t.Chdir(t.TempDir())
	createEtcdData(t, "used")
	if err := os.Symlink("used", "link"); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"used", "./used/", "link"} {
		if _, _, err := loadArgs([]string{"--config-file", writeConfig(t, "data-dir: used"), "--data-dir", dir}, nil); err != nil {
			t.Errorf("%s: %v", dir, err)
		}
	}
	// Without a file, etcd follows the flag too.
	if _, _, err := loadArgs([]string{"--data-dir=new"}, []string{"ETCD_DATA_DIR=used"}); err != nil {
		t.Error(err)
	}
}
