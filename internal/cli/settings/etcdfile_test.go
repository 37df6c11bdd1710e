package settings

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestLeftoversBesideEtcdsFile(t *testing.T) {
	const file = `data-dir: data
name: n1
listen-client-urls: https://0.0.0.0:2379
advertise-client-urls: https://127.0.0.1:2379
client-transport-security: {cert-file: s.crt, key-file: s.key, trusted-ca-file: ca.crt, client-cert-auth: true}
`
	const both = "https://0.0.0.0:2379,http://0.0.0.0:4001"
	for _, c := range []struct{ args, environ, refusal string }{
		{environ: "ETCD_LISTEN_CLIENT_URLS=" + both, refusal: "ETCD_LISTEN_CLIENT_URLS contradicts"},
		{environ: "QUORUMKV_LISTEN_CLIENT_URLS=" + both, refusal: "QUORUMKV_LISTEN_CLIENT_URLS contradicts"},
		{args: "--client-cert-auth=false", refusal: "--client-cert-auth contradicts"},
		{args: "--client-cert-auth=", refusal: "--client-cert-auth contradicts"},
		{environ: "ETCD_NAME=host", refusal: "ETCD_NAME contradicts"},
		{environ: "ETCD_LISTEN_METRICS_URLS=http://0.0.0.0:2381", refusal: "ETCD_LISTEN_METRICS_URLS is set, but etcd would ignore it"},
		{args: "--auto-compaction-retention=1", refusal: "--auto-compaction-retention is set, but etcd would ignore it"},
		{environ: "ETCD_CLIENT_CERT_AUTH=1 ETCD_NAME=n1 ETCD_ENABLE_PPROF=false"},
		{environ: "ETCD_NAME=host QUORUMKV_NAME=n1"},
		{environ: "QUORUMKV_LOG_LEVEL=debug QUORUMKV_DEFAULT_LISTEN_CLIENT_URLS=http://0.0.0.0:2379"},
		{args: "--drop-v2-keys --join=https://127.0.0.1:1 --replace"},
	} {
		for _, start := range []string{"under the name etcd", "takeover", "ordinary"} {
			t.Run(start+"/"+c.args+c.environ, func(t *testing.T) {
				t.Chdir(t.TempDir())
				if start == "takeover" {
					createEtcdData(t, "data")
				}
				args := append(strings.Fields(c.args), "--config-file", writeConfig(t, file))
				_, _, err := loadWith(args, strings.Fields(c.environ), start == "under the name etcd", noDNS)
				refused := c.refusal != "" && start != "ordinary"
				if (err != nil) != refused || refused && !strings.Contains(err.Error(), c.refusal) {
					t.Errorf("got %v, want a refusal: %t", err, refused)
				}
			})
		}
	}
}

// etcd does not read a file that only a QUORUMKV_ variable names, so it has used its other settings.
func TestFileThatEtcdDoesNotRead(t *testing.T) {
	t.Chdir(t.TempDir())
	path := writeConfig(t, "zone: east")
	for prefix, refused := range map[string]bool{"QUORUMKV_": false, "ETCD_": true} {
		if _, _, err := loadWith(nil, []string{prefix + "CONFIG_FILE=" + path, "ETCD_ENABLE_PPROF=true"}, true, noDNS); (err != nil) != refused {
			t.Errorf("%sCONFIG_FILE: %v", prefix, err)
		}
	}
}

func TestOwnSettingsAreThoseThatEtcdLacks(t *testing.T) {
	content, err := os.ReadFile("../../../cmd/quorumkv/testdata/etcd-3.7.3-flags.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range settings {
		if inEtcd := slices.Contains(strings.Fields(string(content)), s.name); inEtcd == slices.Contains(ownSettings, s.name) {
			t.Errorf("%s: etcd has it: %t, and the same for ownSettings", s.name, inEtcd)
		}
	}
}

func TestRootPasswordDoesNotBootstrapAnOpenCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	for args, refused := range map[string]bool{"": true, "--initial-cluster-state=auto": true, "--join=http://127.0.0.1:1": false} {
		_, _, err := loadWith(strings.Fields(args), []string{"ETCD_ROOT_PASSWORD=sesame"}, true, noDNS)
		if (err != nil) != refused || strings.Contains(errorText(err), "sesame") {
			t.Errorf("%q: %v", args, err)
		}
	}
}

// etcd reads TLS settings only in their sections.
func TestKeyOutsideItsSectionDoesNotTurnOffMutualTLS(t *testing.T) {
	t.Chdir(t.TempDir())
	path := writeConfig(t, "client-transport-security: {client-cert-auth: true}\nclient-cert-auth: false")
	if _, _, err := loadWith([]string{"--config-file", path}, nil, true, noDNS); !strings.Contains(errorText(err), "client-cert-auth contradicts") {
		t.Errorf("got %v", err)
	}
}
