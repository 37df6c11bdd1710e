package main

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// errorsOf runs a command, and returns its exit code and standard error.
func errorsOf(environ []string, args ...string) (int, string) {
	var stdout, stderr bytes.Buffer
	return newApp(strings.NewReader(""), &stdout, &stderr, environ).run(args), stderr.String()
}

// TestMisplacedSecretsAreNotRepeated passes the content of a key file wherever a command expects the name of a file.
func TestMisplacedSecretsAreNotRepeated(t *testing.T) {
	const marker = "XYZZY42"
	const pem = "-----BEGIN PRIVATE KEY-----\nMIGH//" + marker + "\n-----END PRIVATE KEY-----\n"
	t.Chdir(t.TempDir())
	address := fakeserver.Start(t).Address
	for secret, hidden := range map[string]string{
		"# created: today\nAGE-SECRET-KEY-1" + marker: marker,
		pem: marker,
		base64.StdEncoding.EncodeToString([]byte(pem)): base64.StdEncoding.EncodeToString([]byte(pem))[30:50],
	} {
		for _, line := range []string{
			"get a --key=%", "get a --cert=% --key=%", "get a --cacert=%", "get a --dial-timeout=%", "make-mirror " + address + " --dest-key=%",
			"snapshot status s.db --identity=%", "snapshot save s.db --recipients-file=%", "snapshot save s.db --recipient=%",
			"snapshot status -- %", "cert show -- %", "cert show %",
		} {
			args := strings.Fields(line)
			for i := range args {
				args[i] = strings.Replace(args[i], "%", secret, 1)
			}
			if code, stderr := errorsOf([]string{"ETCDCTL_ENDPOINTS=" + address}, args...); code == 0 || strings.Contains(stderr, hidden) {
				t.Errorf("%s: exit code %d\n%s", line, code, stderr)
			}
		}
	}
	for _, args := range [][]string{
		{"user", "add", "a", "-new-user-password=" + marker}, {"get", "a", "--password " + marker}, {"get", "a", "---user=root:" + marker},
		{"snapshot", "status", "s3://id:" + marker + "@bucket/key"},
	} {
		if code, stderr := errorsOf([]string{"ETCDCTL_ENDPOINTS=" + address}, args...); code == 0 || strings.Contains(stderr, marker) {
			t.Errorf("%s: exit code %d\n%s", args, code, stderr)
		}
	}
}

func TestRepeatedFlags(t *testing.T) {
	endpoint := "--endpoints=" + fakeserver.Start(t).Address
	for line, want := range map[string]string{
		"get a --password x --password=y --password z": "Warning: --password is given more than once, and only its last value is used\n",
		"get a --password x --password x":              "",
		"get a -w table -w json":                       "",
		"put --password x -- a --password=y":           "",
	} {
		if code, stderr := errorsOf(nil, append([]string{endpoint}, strings.Fields(line)...)...); code != 0 || stderr != want {
			t.Errorf("%s: exit code %d, standard error %q, want %q", line, code, stderr, want)
		}
	}
}

func TestEveryRecipientsFileIsUsed(t *testing.T) {
	dir, server := t.TempDir(), fakeserver.Start(t)
	snapshot := filepath.Join(dir, "s.db")
	save := []string{"snapshot", "save", snapshot, "--endpoints", server.Address}
	for _, name := range []string{"ops", "escrow"} {
		//lint:ignore SA1019 existing backups use X25519 keys
		key, err := age.GenerateX25519Identity()
		testkit.Must(t, err)
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name+".key"), []byte(key.String()), 0o600))
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(key.Recipient().String()), 0o600))
		save = append(save, "--recipients-file", filepath.Join(dir, name))
	}
	for _, args := range [][]string{
		save, {"snapshot", "status", snapshot, "--identity", filepath.Join(dir, "ops.key")},
		{"snapshot", "status", snapshot, "--identity", filepath.Join(dir, "escrow.key")},
	} {
		if code, stderr := errorsOf(nil, args...); code != 0 || stderr != "" {
			t.Fatalf("%s: exit code %d\n%s", args, code, stderr)
		}
	}
}
