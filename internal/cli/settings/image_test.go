package settings

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// imageEnvironment returns what the container image sets.
func imageEnvironment(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile("../../../deploy/Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	joined := strings.ReplaceAll(string(text), "\\\n", " ")
	var environ []string
	for _, line := range regexp.MustCompile(`(?m)^ENV (.*)$`).FindAllStringSubmatch(joined, -1) {
		environ = append(environ, strings.Fields(line[1])...)
	}
	return environ
}

// What the image sets lets a plain `docker run` be reached from its host, and gives way to whatever an operator says.
func TestImageDefaults(t *testing.T) {
	const data = "/var/lib/quorumkv/data"
	for _, c := range []struct {
		name, environ, args     string
		data, listen, advertise string
	}{
		{name: "plain", data: data, listen: "http://0.0.0.0:2379", advertise: "http://127.0.0.1:2379"},
		{name: "etcd's variables", data: "/etcd-data/kv", listen: "http://0.0.0.0:1", advertise: "http://kv:1",
			environ: "ETCD_DATA_DIR=/etcd-data/kv ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:1 ETCD_ADVERTISE_CLIENT_URLS=http://kv:1"},
		{name: "announced elsewhere", data: data, listen: "http://0.0.0.0:2379", advertise: "http://kv:2379",
			environ: "ETCD_ADVERTISE_CLIENT_URLS=http://kv:2379"},
		{name: "flags", data: "/d", listen: "http://10.0.0.1:2379", advertise: "http://10.0.0.1:2379",
			args: "--data-dir=/d --listen-client-urls=http://10.0.0.1:2379 --advertise-client-urls=http://10.0.0.1:2379"},
	} {
		cfg, warnings, err := loadArgs(strings.Fields(c.args), append(imageEnvironment(t), strings.Fields(c.environ)...))
		if err != nil || len(warnings) > 0 {
			t.Errorf("%s: %v, %q", c.name, err, warnings)
			continue
		}
		listen, advertise := urlsValue{&cfg.ListenClientURLs}.String(), urlsValue{&cfg.AdvertiseClientURLs}.String()
		if cfg.DataDir != c.data || listen != c.listen || advertise != c.advertise {
			t.Errorf("%s: data in %s, listens on %s, announces %s", c.name, cfg.DataDir, listen, advertise)
		}
	}
	environ := append(imageEnvironment(t), "ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379")
	if _, _, err := loadArgs(nil, environ); err == nil || !strings.Contains(err.Error(), "--advertise-client-urls is required") {
		t.Errorf("an address to listen on without one to announce: error %v", err)
	}
}
