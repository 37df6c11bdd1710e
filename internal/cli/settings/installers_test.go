package settings

import (
	"strings"
	"testing"
)

// The settings with which installers start etcd 3.4 to 3.7 are accepted. Addresses and certificate files are the same for all of them.
func TestInstallers(t *testing.T) {
	t.Chdir(t.TempDir())
	createEtcdData(t, "data")
	common := strings.Fields(`ETCD_NAME=n1 ETCD_DATA_DIR=data ETCD_LISTEN_PEER_URLS=https://0.0.0.0:2380
		ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2379 ETCD_ADVERTISE_CLIENT_URLS=https://127.0.0.1:2379
		ETCD_CERT_FILE=s.crt ETCD_KEY_FILE=s.key ETCD_TRUSTED_CA_FILE=ca.crt ETCD_CLIENT_CERT_AUTH=true
		ETCD_PEER_CERT_FILE=p.crt ETCD_PEER_KEY_FILE=p.key ETCD_PEER_TRUSTED_CA_FILE=ca.crt ETCD_PEER_CLIENT_CERT_AUTH=True`)
	for _, c := range []struct{ name, args, environ, warning string }{
		{name: "Talos", args: `--auto-tls=false --peer-auto-tls=false --initial-cluster-state=existing --experimental-initial-corrupt-check=true
			--experimental-watch-progress-notify-interval=5s --experimental-compact-hash-check-enabled=true`},
		{name: "k0s", args: `--tls-min-version=TLS1.2 --log-level=info --enable-pprof=false
			--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256
			--auth-token=jwt,pub-key=jwt.pub,priv-key=jwt.key,sign-method=RS512,ttl=10m`},
		{name: "kOps", args: "--force-new-cluster", environ: `ETCD_LOGGER=zap ETCD_LOG_OUTPUTS=stdout ETCD_ENABLE_V2=false
			ETCD_STRICT_RECONFIG_CHECK=true ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=true ETCD_INITIAL_CLUSTER_STATE=existing
			ETCD_LISTEN_METRICS_URLS=http://0.0.0.0:8081`},
		{name: "Kubespray", environ: `ETCD_METRICS=basic ETCD_ELECTION_TIMEOUT=5000 ETCD_HEARTBEAT_INTERVAL=250 ETCD_PROXY=off
			ETCD_INITIAL_CLUSTER_TOKEN=k8s_etcd ETCD_AUTO_COMPACTION_RETENTION=8 ETCD_SNAPSHOT_COUNT=10000 ETCD_ENABLE_V2=true
			ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=True ETCDCTL_ENDPOINTS=https://127.0.0.1:2379`, warning: "there is no v2 API"},
		{name: "envtest", warning: "does not disable fsync",
			args: "--listen-peer-urls=http://localhost:0 --unsafe-no-fsync=true --peer-trusted-ca-file= --peer-client-cert-auth=false"},
		{name: "Bitnami", environ: `ETCD_ON_K8S=yes ETCD_START_FROM_SNAPSHOT=no ETCD_DISASTER_RECOVERY=no ETCD_LOG_LEVEL=info
			ETCD_CLUSTER_DOMAIN=kv-headless ETCD_AUTO_TLS=false ETCD_PEER_AUTO_TLS=false ETCD_INITIAL_CLUSTER_STATE= ETCD_ROOT_PASSWORD=sesame
			ETCD_AUTH_TOKEN=jwt,priv-key=jwt-token.pem,sign-method=RS256,ttl=10m`, warning: "ETCD_ROOT_PASSWORD is ignored"},
		{name: "Bitnami with files", environ: "ETCD_ROOT_PASSWORD= ETCD_ROOT_PASSWORD_FILE=sesame", warning: "ETCD_ROOT_PASSWORD_FILE is ignored"},
		{name: "a unit for etcd 3.4", args: `--logger=zap --log-output=systemd/journal --next-cluster-version-compatible
			--experimental-backend-bbolt-freelist-type=map`, warning: "backend-bbolt-freelist-type"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, warnings, err := loadWith(strings.Fields(c.args), append(strings.Fields(c.environ), common...), true, noDNS)
			warning := strings.Join(warnings, "\n")
			if err != nil || len(warnings) != min(1, len(c.warning)) || !strings.Contains(warning, c.warning) || strings.Contains(warning, "sesame") {
				t.Errorf("warnings %q, error %v", warnings, err)
			}
		})
	}
}

func TestEtcdSettingsFromEverySource(t *testing.T) {
	const limits = `{"maxsize": 5}`
	for _, way := range []struct{ args, environ []string }{
		{args: []string{"--force-new-cluster", "--wal-dir=/wal", "--unsafe-no-fsync", "--enable-log-rotation", "--log-rotation-config-json", limits}},
		{environ: []string{"ETCD_FORCE_NEW_CLUSTER=true", "ETCD_WAL_DIR=/wal", "ETCD_UNSAFE_NO_FSYNC=true", "ETCD_ENABLE_LOG_ROTATION=true",
			"ETCD_LOG_ROTATION_CONFIG_JSON=" + limits}},
		{args: []string{"--config-file", writeConfig(t, "force-new-cluster: true\nwal-dir: /wal\nunsafe-no-fsync: true\n"+
			"enable-log-rotation: true\nlog-rotation-config-json: '"+limits+"'\n")}},
	} {
		cfg, _, err := loadArgs(way.args, way.environ)
		if err != nil || !cfg.ForceNewCluster || cfg.WALDir != "/wal" || cfg.DiskBallastBytes != -1 || !cfg.EnableLogRotation ||
			cfg.LogRotationConfigJSON != limits {
			t.Errorf("%v: %+v, %v", way, cfg, err)
		}
	}
	if cfg, _, err := loadArgs([]string{"--unsafe-no-fsync", "--disk-ballast-bytes=1MiB"}, nil); err != nil || cfg.DiskBallastBytes != 1<<20 {
		t.Errorf("an explicit ballast: %d, %v", cfg.DiskBallastBytes, err)
	}
}

func TestLogRotationMistakes(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ args, warning, err string }{
		{args: "--log-outputs=stderr,kv.log"},
		{warning: "--enable-log-rotation has no effect, because --log-outputs names no regular file"},
		{args: `--log-outputs=kv.log --log-rotation-config-json={"max_size":1}`, warning: "--log-rotation-config-json: ignoring unknown keys: max_size"},
		{args: "--log-outputs=kv.log --log-rotation-config-json=100",
			err: `--log-rotation-config-json: "100": expected a JSON object, such as {"maxsize": 100, "maxbackups": 5}`},
	} {
		_, warnings, err := loadArgs(strings.Fields("--enable-log-rotation "+c.args), nil)
		if strings.Join(warnings, "\n") != c.warning || errorText(err) != c.err {
			t.Errorf("%s: %q, %v", c.args, warnings, err)
		}
	}
}
