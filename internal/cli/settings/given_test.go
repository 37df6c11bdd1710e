package settings

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Values as people, shells and tools leave them. Empty wants are refusals.
func TestValuesAsWritten(t *testing.T) {
	for _, c := range []struct{ setting, text, want string }{
		{"data-dir", `"/var/lib/kv"`, "/var/lib/kv"},
		{"data-dir", `'/var/lib/kv'`, "/var/lib/kv"},
		{"data-dir", "/var/lib/kv\r", "/var/lib/kv"},
		{"data-dir", "\u201c/var/lib/kv\u201d", "/var/lib/kv"},
		{"data-dir", "\ufeff/var/lib/kv\u00a0", "/var/lib/kv"},
		{"data-dir", `/it's "mine"`, `/it's "mine"`},
		{"log-outputs", `"stdout", 'stderr'`, "stdout,stderr"},
		{"advertise-client-urls", `"http://a:1,http://b:2"`, "http://a:1,http://b:2"},
		{"enable-pprof", "yes", "true"},
		{"enable-pprof", "On", "true"},
		{"enable-pprof", "y", "true"},
		{"enable-grpc-gateway", "no", "false"},
		{"enable-grpc-gateway", "OFF", "false"},
		{"enable-grpc-gateway", "n", "false"},
		{"log-level", "INFO", "info"},
		{"log-level", "Warning", "warn"},
		{"initial-cluster-state", "New", "new"},
		{"quota-backend-bytes", "8e9", "8000000000"},
		{"quota-backend-bytes", "8.0e+09", "8000000000"},
		{"quota-backend-bytes", "0x10000", "65536"},
		{"quota-backend-bytes", "-1", "-1"},
		{"quota-backend-bytes", "8GiB", "8589934592"},
		{"quota-backend-bytes", "512 Mi", "536870912"},
		{"quota-backend-bytes", "1.5gib", "1610612736"},
		{"max-request-bytes", "2MiB", "2097152"},
		{"max-txn-ops", "0128", "128"},
		{"quota-backend-bytes", "8G", ""},
		{"quota-backend-bytes", "8GB", ""},
		{"quota-backend-bytes", "1.5", ""},
		{"quota-backend-bytes", "9e99", ""},
		{"quota-backend-bytes", "9e9GiB", ""},
		{"quota-backend-bytes", "GiB", ""},
		{"quota-backend-bytes", "8 apples", ""},
		{"max-txn-ops", "1KiB", ""},
		{"max-txn-ops", "NaN", ""},
	} {
		t.Run(c.setting+"="+c.text, func(t *testing.T) {
			file := writeConfig(t, c.setting+": "+strings.TrimSpace(c.text)+"\n")
			variable := "ETCD_" + suffixOf(c.setting) + "=" + c.text
			for _, way := range []struct{ args, environ []string }{
				{[]string{"--" + c.setting + "=" + c.text}, nil}, {nil, []string{variable}}, {[]string{"--config-file", file}, nil},
			} {
				if way.args != nil && way.args[0] == "--config-file" && strings.ContainsAny(c.text, `"'`) {
					continue // quotes mean something in YAML
				}
				cfg, warnings, err := loadArgs(way.args, way.environ)
				if c.want == "" {
					if err == nil {
						t.Errorf("%v %v is taken", way.args, way.environ)
					}
					continue
				}
				if err != nil || len(warnings) > 0 {
					t.Errorf("%v %v: %v %v", way.args, way.environ, err, warnings)
					continue
				}
				for _, s := range settings {
					if got := s.bind(&cfg).String(); s.name == c.setting && got != c.want {
						t.Errorf("%v %v: got %s, want %s", way.args, way.environ, got, c.want)
					}
				}
			}
		})
	}
}

// Other members and clients have to give the same token: it counts to the letter, and a warning says so.
func TestTokensCountToTheLetter(t *testing.T) {
	cfg, warnings, err := loadArgs(nil, []string{`ETCD_INITIAL_CLUSTER_TOKEN="one"`})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"ETCD_INITIAL_CLUSTER_TOKEN has quotes or spaces around its value, and they are treated as part of the value"}
	if diff := cmp.Diff(want, warnings); diff != "" || cfg.InitialClusterToken != `"one"` {
		t.Errorf("token %s\n-want +got\n%s", cfg.InitialClusterToken, diff)
	}
}

// A member whose data went into a directory with quotes in its name finds it there again.
func TestQuotedDirectoryWithData(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ variable, plain, literal string }{
		{`ETCD_DATA_DIR="data"`, "data", `"data"`},
		{`ETCD_NAME='n1'`, "n1.quorumkv", `'n1'.quorumkv`},
	} {
		cfg, warnings, err := loadArgs(nil, []string{c.variable})
		if err != nil || len(warnings) > 0 || cfg.DataDir != c.plain {
			t.Fatalf("%s without data: %s, %v %v", c.variable, cfg.DataDir, warnings, err)
		}
		if err := os.Mkdir(c.literal, 0o700); err != nil {
			t.Fatal(err)
		}
		cfg, warnings, err = loadArgs(nil, []string{c.variable})
		if err != nil || len(warnings) != 1 || cfg.DataDir != c.literal {
			t.Errorf("%s with data: %s, %v %v", c.variable, cfg.DataDir, warnings, err)
		}
	}
}

func TestOctalNumbers(t *testing.T) {
	file := writeConfig(t, "quota-backend-bytes: 0100000000\n")
	cfg, warnings, err := loadArgs([]string{"--config-file", file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{file + ":1: quota-backend-bytes: 0100000000 has a leading 0 and is read as octal, which is 16777216: " +
		"write 100000000 if you meant decimal"}
	if diff := cmp.Diff(want, warnings); diff != "" || cfg.QuotaBackendBytes != 16777216 {
		t.Errorf("quota %d\n-want +got\n%s", cfg.QuotaBackendBytes, diff)
	}
}
