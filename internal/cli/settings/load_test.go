package settings

import (
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumkv/quorumkv/server"
)

func writeConfig(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestPrecedence(t *testing.T) {
	file := writeConfig(t, "name: file\n")
	const flag, ours, etcds = "--name=flag", "QUORUMKV_NAME=ours", "ETCD_NAME=etcds"
	for _, c := range []struct {
		name    string
		args    []string
		environ []string
		want    string
	}{
		{"nothing", nil, nil, "default"},
		{"file", []string{"--config-file", file}, nil, "file"},
		{"etcd's variable over file", []string{"--config-file", file}, []string{etcds}, "etcds"},
		{"our variable over etcd's", []string{"--config-file", file}, []string{etcds, ours}, "ours"},
		{"flag over all", []string{flag, "--config-file", file}, []string{etcds, ours}, "flag"},
		{"last flag wins", []string{"--name=a", "--name", "b", "-name=c"}, nil, "c"},
		{"file named by a variable", nil, []string{"ETCD_CONFIG_FILE=" + file}, "file"},
		{"file of our variable over file of etcd's", nil,
			[]string{"ETCD_CONFIG_FILE=/none", "QUORUMKV_CONFIG_FILE=" + file}, "file"},
		{"file flag over file variable", []string{"--config-file", file}, []string{"QUORUMKV_CONFIG_FILE=/none"}, "file"},
		{"empty variable is none", []string{"--config-file", file}, []string{"QUORUMKV_NAME="}, "file"},
		{"empty flag is the default", []string{"--config-file", file, "--name="}, []string{ours}, "default"},
		{"the value may be a command's name", []string{"--name", "cluster"}, nil, "cluster"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg, _, err := loadArgs(c.args, c.environ)
			if err != nil {
				t.Fatal(err)
			}
			if cfg.Name != c.want || cfg.InitialCluster[0].Name != c.want {
				t.Errorf("name %q, in the cluster %q, want %q", cfg.Name, cfg.InitialCluster[0].Name, c.want)
			}
			if cfg.DataDir != c.want+".quorumkv" {
				t.Errorf("data-dir %q does not follow the name", cfg.DataDir)
			}
		})
	}
}

// What an image or a package gives as a default hides nothing that an operator wrote, wherever it stands.
func TestPackagedDefaults(t *testing.T) {
	file := writeConfig(t, "data-dir: /file\n")
	packaged := []string{
		"QUORUMKV_DEFAULT_DATA_DIR=/image", "QUORUMKV_DEFAULT_LISTEN_CLIENT_URLS=http://0.0.0.0:2379",
		"QUORUMKV_DEFAULT_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379",
	}
	for _, c := range []struct {
		name          string
		args, environ []string
		dataDir       string
		listen        string
	}{
		{"nothing else", nil, nil, "/image", "http://0.0.0.0:2379"},
		{"a name does not move the data", []string{"--name=n1"}, nil, "/image", "http://0.0.0.0:2379"},
		{"empty flag", []string{"--data-dir="}, nil, "/image", "http://0.0.0.0:2379"},
		{"file", []string{"--config-file", file}, nil, "/file", "http://0.0.0.0:2379"},
		{"etcd's variable", nil, []string{"ETCD_DATA_DIR=/etcd"}, "/etcd", "http://0.0.0.0:2379"},
		{"our variable", nil, []string{"QUORUMKV_DATA_DIR=/ours"}, "/ours", "http://0.0.0.0:2379"},
		{"flag", []string{"--data-dir=/flag", "--listen-client-urls=http://127.0.0.1:7", "--advertise-client-urls=http://127.0.0.1:7"},
			nil, "/flag", "http://127.0.0.1:7"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg, warnings, err := loadArgs(c.args, append(c.environ, packaged...))
			if err != nil || len(warnings) > 0 {
				t.Fatal(err, warnings)
			}
			if listen := (urlsValue{&cfg.ListenClientURLs}).String(); cfg.DataDir != c.dataDir || listen != c.listen {
				t.Errorf("data in %s, listens on %s; want %s and %s", cfg.DataDir, listen, c.dataDir, c.listen)
			}
		})
	}
	// An address that was packaged is not where clients find a member that an operator has listen elsewhere.
	if _, _, err := loadArgs([]string{"--listen-client-urls=http://127.0.0.1:7"}, packaged); !errors.Is(err, server.ErrAdvertiseClientURLs) {
		t.Errorf("got %v", err)
	}
}

// Sources are merged setting by setting, and all spellings of a value mean the same.
func TestSourcesMerge(t *testing.T) {
	file := writeConfig(t, `
name: n1
heartbeat-interval: 50             # milliseconds
election-timeout: 400ms
grpc-keepalive-min-time: 7000000000 # nanoseconds
grpc-keepalive-interval: 1h
initial-cluster: [n1=http://10.0.0.1:2380, n2=http://10.0.0.2:2380]
log-outputs: [stderr, stdout]
enable-pprof: true
max-txn-ops:
snapshot-count: 0
`)
	cfg, warnings, err := loadArgs([]string{
		"--config-file", file, "--election-timeout", "500", "--initial-advertise-peer-urls=http://10.0.0.1:2380",
	}, []string{"ETCD_MAX_REQUEST_BYTES=0x1000", "QUORUMKV_LOG_LEVEL=fatal", "QUORUMKV_LOG_FORMAT=console"})
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	want := server.DefaultConfig()
	want.Name, want.DataDir = "n1", "n1.quorumkv"
	want.HeartbeatInterval, want.ElectionTimeout = 50*time.Millisecond, 500*time.Millisecond
	want.GRPCKeepAliveMinTime, want.GRPCKeepAliveInterval = 7*time.Second, time.Hour
	want.AdvertisePeerURLs[0].Host = "10.0.0.1:2380"
	want.InitialCluster = []server.InitialMember{
		{Name: "n1", PeerURLs: want.AdvertisePeerURLs}, {Name: "n2", PeerURLs: want.AdvertisePeerURLs[:0:0]},
	}
	if err := (urlsValue{&want.InitialCluster[1].PeerURLs}).Set("http://10.0.0.2:2380"); err != nil {
		t.Fatal(err)
	}
	want.LogOutputs, want.EnablePprof = []string{"stderr", "stdout"}, true
	want.MaxRequestBytes, want.LogLevel, want.LogFormat = 4096, "error", "text"
	if diff := cmp.Diff(want, cfg); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

// Every setting can be given its own default as text, which is what the help shows.
func TestDefaultsRoundTrip(t *testing.T) {
	var args []string
	defaults := server.DefaultConfig()
	for _, s := range settings {
		if text := s.bind(&defaults).String(); text != "" {
			args = append(args, "--"+s.name+"="+text)
		}
	}
	cfg, _, err := loadArgs(args, nil)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(server.DefaultConfig(), cfg); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if cfg, _, err := loadArgs(nil, nil); err != nil || cmp.Diff(server.DefaultConfig(), cfg) != "" {
		t.Errorf("without flags: %v\n%s", err, cmp.Diff(server.DefaultConfig(), cfg))
	}
}

func TestAdvertisedURLs(t *testing.T) {
	for _, c := range []struct{ args, client, peer, cluster string }{
		{"", "http://127.0.0.1:2379", "http://127.0.0.1:2380", "default=http://127.0.0.1:2380"},
		{"--listen-peer-urls http://127.0.0.1:7", "http://127.0.0.1:2379", "http://127.0.0.1:7", "default=http://127.0.0.1:7"},
		{"--listen-peer-urls http://0.0.0.0:7,http://[::]:8", "http://127.0.0.1:2379", "http://127.0.0.1:7,http://127.0.0.1:8",
			"default=http://127.0.0.1:7,default=http://127.0.0.1:8"},
		{"--listen-peer-urls http://0.0.0.0:7 --initial-advertise-peer-urls http://a.b:9 --name n", "http://127.0.0.1:2379",
			"http://a.b:9", "n=http://a.b:9"},
		{"--listen-client-urls http://0.0.0.0:1,unix:///tmp/s --advertise-client-urls http://me:1", "http://me:1",
			"http://127.0.0.1:2380", "default=http://127.0.0.1:2380"},
		{"--listen-peer-urls unix://localhost:7", "http://127.0.0.1:2379", "unix://localhost:7", "default=unix://localhost:7"},
		{"--initial-cluster a=http://a:1,default=http://127.0.0.1:2380,a=http://a:2", "http://127.0.0.1:2379",
			"http://127.0.0.1:2380", "a=http://a:1,a=http://a:2,default=http://127.0.0.1:2380"},
	} {
		t.Run(c.args, func(t *testing.T) {
			cfg, _, err := loadArgs(strings.Fields(c.args), nil)
			if err != nil {
				t.Fatal(err)
			}
			got := []string{
				urlsValue{&cfg.AdvertiseClientURLs}.String(), urlsValue{&cfg.AdvertisePeerURLs}.String(),
				membersValue{&cfg.InitialCluster}.String(),
			}
			if diff := cmp.Diff([]string{c.client, c.peer, c.cluster}, got); diff != "" {
				t.Errorf("-want +got\n%s", diff)
			}
		})
	}
}

// Listening elsewhere without saying how clients get there is an error wherever the setting stands.
func TestAdvertiseClientURLsRequired(t *testing.T) {
	file := writeConfig(t, "listen-client-urls: http://127.0.0.1:1\n")
	for _, c := range []struct{ args, environ []string }{
		{[]string{"--listen-client-urls=http://127.0.0.1:1"}, nil},
		{nil, []string{"ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:1"}},
		{[]string{"--config-file", file}, nil},
	} {
		if _, _, err := loadArgs(c.args, c.environ); !errors.Is(err, server.ErrAdvertiseClientURLs) {
			t.Errorf("%v %v: %v", c.args, c.environ, err)
		}
		if _, _, err := loadArgs(append(c.args, "--advertise-client-urls=http://me:1"), c.environ); err != nil {
			t.Errorf("%v %v: %v", c.args, c.environ, err)
		}
	}
}

func TestUnknownEnvironmentDoesNotDisturb(t *testing.T) {
	cfg, warnings, err := loadArgs(nil, []string{
		"ETCD_VERSION=v3.5.0", "ETCD_UNSUPPORTED_ARCH=arm64", "ETCD_PORT=tcp://10.0.0.1:2379", "ETCD_HELP=1", "ETCDCTL_API=3",
		"QUORUMKV_PORT_2379_TCP=tcp://10.0.0.1:2379", "QUORUMKV_SERVICE_HOST=10.0.0.1", "HOME", "=C:=x",
		"QUORUMKV_DATADIR=/x", "ETCD_DATADIR=/x", "etcd_data_dir=/x", "QUORUMKV_DEFAULT_DATADIR=/x",
	})
	if err != nil || cmp.Diff(server.DefaultConfig(), cfg) != "" {
		t.Fatalf("%v\n%s", err, cmp.Diff(server.DefaultConfig(), cfg))
	}
	want := []string{
		"the environment variable ETCD_DATADIR is not a setting; did you mean ETCD_DATA_DIR?",
		"the environment variable QUORUMKV_DATADIR is not a setting; did you mean QUORUMKV_DATA_DIR?",
		"the environment variable QUORUMKV_DEFAULT_DATADIR is not a setting; did you mean QUORUMKV_DEFAULT_DATA_DIR?",
		"the environment variable etcd_data_dir is not a setting; did you mean ETCD_DATA_DIR?",
	}
	if diff := cmp.Diff(want, warnings); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

// A variable that hides another value is worth a line; a flag is not, since whoever gives it sees what it replaces.
func TestHiddenValues(t *testing.T) {
	file := writeConfig(t, "data-dir: /file\nelection-timeout: 1s\nmax-wals: 5\n")
	for _, c := range []struct {
		name          string
		args, environ []string
		want          []string
	}{
		{"our variable over etcd's and the file", nil, []string{"QUORUMKV_DATA_DIR=/ours", "ETCD_DATA_DIR=/etcd"}, []string{
			"QUORUMKV_DATA_DIR overrides ETCD_DATA_DIR, which has a different value",
			"QUORUMKV_DATA_DIR overrides " + file + ":1: data-dir, which has a different value",
		}},
		{"the same value in other words", nil, []string{"ETCD_DATA_DIR='/file'", "ETCD_ELECTION_TIMEOUT=1000"}, nil},
		{"flag", []string{"--data-dir=/flag"}, []string{"QUORUMKV_DATA_DIR=/ours"}, nil},
		{"setting of etcd", nil, []string{"ETCD_MAX_WALS=0"},
			[]string{"ETCD_MAX_WALS overrides " + file + ":3: max-wals, which has a different value"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, warnings, err := loadArgs(append(c.args, "--config-file", file), c.environ)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, w := range warnings {
				if !strings.HasPrefix(w, "ignoring etcd settings that have no effect") {
					got = append(got, w)
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("-want +got\n%s", diff)
			}
		})
	}
}

// etcd's own sample works as it is.
func TestEtcdSampleFile(t *testing.T) {
	const path = "testdata/etcd.conf.yml"
	cfg, warnings, err := loadArgs([]string{"--config-file", path}, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := server.DefaultConfig()
	for _, urls := range [][]url.URL{want.ListenClientURLs, want.AdvertiseClientURLs} {
		urls[0].Host = "localhost:2379"
	}
	for _, urls := range [][]url.URL{want.ListenPeerURLs, want.AdvertisePeerURLs, want.InitialCluster[0].PeerURLs} {
		urls[0].Host = "localhost:2380"
	}
	want.EnablePprof, want.LogLevel = true, "debug"
	want.TLSMaxVersion, want.AutoCompactionRetention = "TLS1.3", "1"
	want.CipherSuites = []string{"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"}
	if diff := cmp.Diff(want, cfg); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if len(warnings) != 1 || !strings.HasPrefix(warnings[0], "ignoring etcd settings that have no effect in QuorumKV: ") {
		t.Errorf("warnings:\n%s", strings.Join(warnings, "\n"))
	}
}

// What kubeadm and manifests for etcd 3.5 pass is taken under its new name.
func TestFormerNames(t *testing.T) {
	file := writeConfig(t, "experimental-snapshot-catchup-entries: 7\n")
	cfg, warnings, err := loadArgs([]string{"--config-file", file, "--experimental-initial-corrupt-check=true",
		"--experimental-watch-progress-notify-interval=5s", "--experimental-memory-mlock=false"},
		[]string{"ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME=4m"})
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	if cfg.SnapshotCatchUpEntries != 7 || cfg.WatchProgressNotifyInterval != 5*time.Second || cfg.CorruptCheckTime != 4*time.Minute {
		t.Errorf("got %d, %v, %v", cfg.SnapshotCatchUpEntries, cfg.WatchProgressNotifyInterval, cfg.CorruptCheckTime)
	}
	for _, f := range formerNames {
		if _, known := kindOf(f.now); !known {
			t.Errorf("%s: there is no setting %s", f.old, f.now)
		}
	}
}

func TestFeatureGates(t *testing.T) {
	for gates, want := range map[string]string{
		"InitialCorruptCheck=true":                    "",
		"CompactHashCheck=true,LeaseCheckpoint=false": "",
		"InitialCorruptChek=true":                     `unknown feature gate "InitialCorruptChek"; did you mean InitialCorruptCheck?`,
		"InitialCorruptCheck":                         "\"InitialCorruptCheck\": expected true or false",
		"SetMemberLocalAddr=false,SetMemberLocalAddr=1": "SetMemberLocalAddr is not supported: remove it; the routing table " +
			"determines the source address of peer connections",
	} {
		if want != "" {
			want = "--feature-gates: " + want
		}
		if _, warnings, err := loadArgs([]string{"--feature-gates", gates}, nil); errorText(err) != want || len(warnings) > 0 {
			t.Errorf("%s: got %q, want %q; warnings %q", gates, errorText(err), want, warnings)
		}
	}
}

// A retention that means nothing, which earlier builds took, keeps all history and is warned of; a wrong mode is an error.
func TestAutoCompaction(t *testing.T) {
	file := writeConfig(t, "auto-compaction-mode: revision\nauto-compaction-retention: 1000\n")
	for _, c := range []struct{ args, environ, mode, retention, warning, err string }{
		{args: "--auto-compaction-retention=1", mode: "periodic", retention: "1"},
		{args: "--auto-compaction-retention=30m", mode: "periodic", retention: "30m"},
		{environ: "ETCD_AUTO_COMPACTION_RETENTION='1h'", mode: "periodic", retention: "1h"},
		{args: "--config-file " + file, mode: "revision", retention: "1000"},
		{args: "--config-file " + file + " --auto-compaction-retention=0", mode: "revision", retention: "0"},
		{args: "--auto-compaction-retention=", mode: "periodic", retention: "0"},
		{args: "--auto-compaction-retention=1d", mode: "periodic", retention: "0", warning: "--auto-compaction-retention: " +
			"\"1d\" is ignored, so auto-compaction is disabled: expected a number of hours, such as 1, or a duration, such as 30m"},
		{args: "--auto-compaction-retention=-1h", mode: "periodic", retention: "0", warning: "--auto-compaction-retention: " +
			"\"-1h\" is ignored, so auto-compaction is disabled: expected a number of hours, such as 1, or a duration, such as 30m"},
		{args: "--auto-compaction-mode=revision", environ: "QUORUMKV_AUTO_COMPACTION_RETENTION=30m", mode: "revision", retention: "0",
			warning: "QUORUMKV_AUTO_COMPACTION_RETENTION: \"30m\" is ignored, so auto-compaction is disabled: " +
				"with --auto-compaction-mode=revision, expected a number of revisions, such as 1000"},
		{args: "--auto-compaction-mode=weekly --auto-compaction-retention=1w",
			err: `--auto-compaction-mode "weekly" must be periodic or revision`},
	} {
		cfg, warnings, err := loadArgs(strings.Fields(c.args), strings.Fields(c.environ))
		if errorText(err) != c.err || strings.Join(warnings, "\n") != c.warning ||
			cfg.AutoCompactionMode != c.mode || cfg.AutoCompactionRetention != c.retention {
			t.Errorf("%s %s: %s %s, %q, %v", c.args, c.environ, cfg.AutoCompactionMode, cfg.AutoCompactionRetention, warnings, err)
		}
	}
}

func TestForeignSettings(t *testing.T) {
	block := writeConfig(t, "name: a\ndiscovery-config:\n  endpoints: x\n")
	sample := writeConfig(t, `
name: 'default'
data-dir:
wal-dir:
max-snapshots: 5
cors:
discovery:
discovery-fallback: 'exit'
strict-reconfig-check: true
client-transport-security:
  cert-file:
  client-cert-auth: false
  trusted-ca-file: ''
peer-transport-security:
  auto-tls: false
  allowed-cn: []
self-signed-cert-validity: 1
force-new-cluster: false
auto-compaction-mode: periodic
tls-min-version: 'TLS1.2'
`)
	const idle = "ignoring etcd settings that have no effect in QuorumKV: "
	for _, c := range []struct {
		args, environ string
		warning, err  string // "" for none
	}{
		{args: "--pre-vote --strict-reconfig-check=1 --enable-grpc-gateway=false --logger=zap"},
		{args: "--auto-compaction-mode=revision --auto-compaction-retention=0 --cert-file= --host-whitelist=*"},
		{args: "--pre-vote=false", warning: idle + "pre-vote (elections always start with a pre-vote)"},
		{args: "--memory-mlock", err: "--memory-mlock: etcd has this setting, but QuorumKV does not support the value \"true\": " +
			"locking memory is not supported yet; remove it and disable swap on this machine"},
		{args: "--cert-file=a.crt", environ: "ETCD_CLIENT_CERT_AUTH=false"}, // no URL asks for TLS
		{args: "--discovery=x", err: "--discovery: etcd has this setting, but QuorumKV does not support it: " + adviceDiscovery},
		{environ: "QUORUMKV_PRE_VOTE=2", err: "QUORUMKV_PRE_VOTE: \"2\": expected true or false"},
		{args: "--unsafe-no-fsync",
			warning: "--unsafe-no-fsync does not disable fsync: every write is still synced to disk"},
		{environ: "ETCD_ENABLE_V2=true", warning: idle + "enable-v2 (there is no v2 API, so v2 clients fail, and keys that etcd " +
			"stored through that API are not available)"},
		{args: "--discovery-srv-name=a --log-rotation-config-json={", warning: idle + "log-rotation-config-json (it applies only with " +
			"--enable-log-rotation); discovery-srv-name (it applies only with --discovery-srv)"},
		{environ: "ETCD_MAX_WALS=5", args: "--max-snapshots=7 --logger=x", warning: idle + "max-snapshots, " +
			"max-wals (files are deleted as soon as they are no longer needed); logger (there is only one logger)"},
		{args: "--config-file=" + block, err: block + ":3: discovery-config.endpoints: etcd has this setting, " +
			"but QuorumKV does not support it: " + adviceDiscovery},
		{args: "--config-file=" + sample,
			warning: idle + "max-snapshots (files are deleted as soon as they are no longer needed)"},
	} {
		t.Run(c.args+c.environ, func(t *testing.T) {
			_, warnings, err := loadArgs(strings.Fields(c.args), strings.Fields(c.environ))
			if got := errorText(err); got != c.err {
				t.Errorf("error %q\n want %q", got, c.err)
			}
			if got := strings.Join(warnings, "\n"); got != c.warning {
				t.Errorf("warning %q\n   want %q", got, c.warning)
			}
		})
	}
}

func TestConfigFileMistakes(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"typo", "name: a\ndata-dri: x\n", `PATH:2: unknown key "data-dri"; did you mean "data-dir"?`},
		{"underscore", "data_dir: x\n", `PATH:1: unknown key "data_dir"; did you mean "data-dir"?`},
		{"nothing near", "colour: red\n", `PATH:1: unknown key "colour"`},
		{"in a section", "socket-options:\n  reuse-port: true\n  linger: 1\n", `PATH:3: unknown key "socket-options.linger"`},
		{"prefix in a section", "peer-transport-security:\n  peer-cert-file: x\n",
			`PATH:2: unknown key "peer-transport-security.peer-cert-file"; did you mean "cert-file"?`},
		{"typo in a section", "peer-transport-security:\n  cert-fiel: x\n",
			`PATH:2: unknown key "peer-transport-security.cert-fiel"; did you mean "cert-file"?`},
		{"removed key", "peer-transport-security:\n  ca-file:\n",
			`PATH:2: unknown key "peer-transport-security.ca-file"; did you mean "trusted-ca-file"?`},
		{"removed key at the top", "peer-ca-file: x\n", `PATH:1: unknown key "peer-ca-file"; did you mean "peer-trusted-ca-file"?`},
		{"value on another line", "nam:\n  x\n", `PATH:1: unknown key "nam"; did you mean "name"?`},
		{"not a setting of files", "config-file: x\n", `PATH:1: unknown key "config-file"`},
		{"twice", "name: a\n\nname: b\n", "PATH:3: name is already set on line 1"},
		{"value", "name: a\nheartbeat-interval: soon\n",
			"PATH:2: heartbeat-interval: \"soon\": expected milliseconds, such as 100, or a duration, such as 100ms or 1s"},
		{"nanoseconds where etcd has milliseconds", "heartbeat-interval: 100000000\n",
			"PATH:1: heartbeat-interval: \"100000000\": a number without a unit is read as milliseconds, " +
				"which makes this more than an hour: add a unit, as in 100ms"},
		{"nested", "name:\n  first: a\n", "PATH:1: name: expected a single value or a list, not a nested section or an alias"},
		{"a map of priorities", "leader-priority: {east: 2, cloud: 0}\n", ""},
		{"list", "- name\n", "PATH:1: expected lines such as \"name: node1\""},
		{"two documents", "name: a\n---\nname: b\n",
			"read --config-file PATH: the file must contain exactly one YAML document"},
		{"syntax", "name: [a\n", "read --config-file PATH: yaml: line 1: did not find expected ',' or ']'"},
		{"empty", "", ""},
		{"comment", "# nothing yet\n", ""},
		{"null", "---\n", ""},
		{"json", `{"name": "a", "max-txn-ops": 5}`, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := writeConfig(t, c.text)
			_, _, err := loadArgs([]string{"--config-file", path}, nil)
			if got := strings.ReplaceAll(errorText(err), path, "PATH"); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}

// What a unit sets for one start, so that a member is replaced, counts beside the file that founded the cluster.
func TestJoinForOneStart(t *testing.T) {
	file := writeConfig(t, "name: n1\ninitial-cluster: n1=http://127.0.0.1:2380,n2=http://10.0.0.2:2380\n")
	cfg, warnings, err := loadArgs([]string{"--config-file", file}, []string{"QUORUMKV_JOIN=http://10.0.0.2:2379,http://10.0.0.3:2379",
		"QUORUMKV_REPLACE=true"})
	if err != nil || len(warnings) > 0 || len(cfg.Join) != 2 || cfg.Join[1].Host != "10.0.0.3:2379" || !cfg.Replace || cfg.Observer {
		t.Errorf("join %v, replace %t, observer %t; %v, %v", cfg.Join, cfg.Replace, cfg.Observer, warnings, err)
	}
	if _, _, err := loadArgs([]string{"--join=10.0.0.2:2379"}, nil); err == nil || !strings.Contains(err.Error(), "write http://10.0.0.2:2379") {
		t.Errorf("without a scheme: %v", err)
	}
}
