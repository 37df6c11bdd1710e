package settings

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/server"
)

// etcd starts with each of these files. A file with a warning is an error under the name quorumkv.
func TestFilesThatEtcdAccepts(t *testing.T) {
	for _, c := range []struct {
		name, text, warning string
		holds               func(server.Config) bool
	}{
		{"prefix in the peer section", "listen-peer-urls: https://127.0.0.1:2380\npeer-transport-security:\n  cert-file: c\n  key-file: k\n" +
			"  peer-client-cert-auth: true\n  trusted-ca-file: ca\n  auto-tls: true\n", "",
			func(c server.Config) bool { return c.PeerTLS.ClientCertAuth && !c.ClientTLS.ClientCertAuth }},
		{"upper case", "Data-Dir: d\nClient-Transport-Security:\n  Cert-File: c\n", "",
			func(c server.Config) bool { return c.DataDir == "d" && c.ClientTLS.CertFile == "c" }},
		{"alias", "client-transport-security: &tls\n  cert-file: c\npeer-transport-security: *tls\n", "",
			func(c server.Config) bool { return c.PeerTLS.CertFile == "c" }},
		{"misspelled key", "hearbeat-interval: 50\n",
			`PATH:1: unknown key "hearbeat-interval"; did you mean "heartbeat-interval"? (it is ignored, as in etcd)`,
			func(c server.Config) bool { return c.HeartbeatInterval == server.DefaultConfig().HeartbeatInterval }},
		{"repeated key", "name: a\nname: b\n", "PATH:2: name is already set on line 1 (the last one is used, as in etcd)",
			func(c server.Config) bool { return c.Name == "b" }},
		{"repeated section", "client-transport-security:\n  cert-file: c\nclient-transport-security:\n  key-file: k\n",
			"PATH:3: client-transport-security is already set on line 1 (the last one is used, as in etcd)",
			func(c server.Config) bool { return c.ClientTLS.CertFile == "" && c.ClientTLS.KeyFile == "k" }},
		{"request limit", "max-request-bytes: 104857600\n",
			"PATH:1: max-request-bytes is lowered to the maximum of 67108864: larger requests are rejected",
			func(c server.Config) bool { return c.MaxRequestBytes == 64<<20 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := writeConfig(t, c.text)
			args := []string{"--config-file", path}
			cfg, warnings, err := loadWith(args, nil, true, noDNS)
			if got := strings.ReplaceAll(strings.Join(warnings, "\n"), path, "PATH"); err != nil || got != c.warning || !c.holds(cfg) {
				t.Errorf("as etcd: error %v, warnings %q, configuration %+v", err, got, cfg)
			}
			if _, _, err := loadArgs(args, nil); (err != nil) != (c.warning != "") {
				t.Errorf("as quorumkv: %v", err)
			}
		})
	}
}

// Ignoring a merge key would drop settings that etcd applies.
func TestMergeKeyIsNotIgnored(t *testing.T) {
	path := writeConfig(t, "base: &base\n  data-dir: d\n<<: *base\n")
	if _, _, err := loadWith([]string{"--config-file", path}, nil, true, noDNS); errorText(err) != path+`:3: unknown key "<<"` {
		t.Error(err)
	}
}

func TestDroppedValuesAreReported(t *testing.T) {
	file := writeConfig(t, "client-transport-security:\n  trusted-ca-file: a\n  trusted-ca-file: b\n")
	for args, want := range map[string]string{
		"--trusted-ca-file=b --name=a --name=b":                        "",
		"--trusted-ca-file=b --trusted-ca-file=b":                      "",
		"--trusted-ca-file=a --trusted-ca-file=b --trusted-ca-file=b":  "--trusted-ca-file is given more than once, and only its last value is used",
		"--trusted-ca-file=b --log-outputs=stderr --log-output=stdout": "--log-outputs is given more than once, and only its last value is used",
		"--config-file " + file: file + ":3: client-transport-security.trusted-ca-file overrides " + file +
			":2: client-transport-security.trusted-ca-file, which has a different value",
	} {
		cfg, warnings, err := loadArgs(strings.Fields(args+" --listen-metrics-urls=https://127.0.0.1:2381 --cert-file=c --key-file=k"), nil)
		if err != nil || strings.Join(warnings, "\n") != want || cfg.ClientTLS.TrustedCAFile != "b" {
			t.Errorf("%s: CA file %q, warnings %q, error %v", args, cfg.ClientTLS.TrustedCAFile, warnings, err)
		}
	}
}

func TestErrorsDoNotRepeatSecrets(t *testing.T) {
	const pem = "-----BEGIN PRIVATE KEY-----\nsesame\n-----END PRIVATE KEY-----\n"
	for _, args := range [][]string{
		{"--join=http://root:sesame@10.0.0.1:2379"},
		{"--join=root:sesame@10.0.0.1:2379"},
		{"--initial-cluster=default=https://root:sesame@10.0.0.1:2380"},
		{"--auth-token=" + pem},
		{"--auth-token=jwt,sign-method=RS256," + pem},
		{"--auth-token=simple,priv-key=" + pem},
		{"--auth-token=jwt,LS0tLS1CRUdJTiBsesame=="},
		{"--client-cert-auth=" + pem},
		{"--client-cert-auth=" + pem[:36]},
		{"--listen-peer-urls=https://127.0.0.1:2380", "--peer-auto-tls", "--peer-client-key-file=" + pem},
		{"--drills-token=sesame"},
		{"--config-file=name: a\ndrills-token: sesame\n"},
		{"--config-file", writeConfig(t, "name: a\ndrills-token=sesame\nlog-level: info\n")},
		{"--config-file", writeConfig(t, "name: a\ndiscovery-password:sesame\nlog-level: info\n")},
		{"--config-file", writeConfig(t, pem)},
	} {
		if _, _, err := loadArgs(args, nil); err == nil || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%q: %v", args, err)
		}
	}
}
