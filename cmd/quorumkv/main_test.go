package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
	"github.com/quorumkv/quorumkv/internal/cli/settings"
	"github.com/quorumkv/quorumkv/internal/local/fakenode"
	"github.com/quorumkv/quorumkv/server"
)

// asProcess makes the test binary stand in for another program when it is executed again: "command" is quorumkv itself,
// "node" a fake server. What a command executes in turn are fake nodes.
const asProcess = "TEST_AS_PROCESS"

func TestMain(m *testing.M) {
	switch os.Getenv(asProcess) {
	case "command":
		if slices.Contains(os.Args, "cluster") {
			os.Setenv(asProcess, "node")
		}
		main()
	case "node":
		os.Exit(fakenode.Main(os.Args[1:]))
	}
	// The surrounding shell must not configure what is tested.
	for _, entry := range os.Environ() {
		key, _, _ := strings.Cut(entry, "=")
		if strings.HasPrefix(key, "QUORUMKV_") || strings.HasPrefix(key, "ETCD_") {
			os.Unsetenv(key)
		}
	}
	os.Exit(m.Run())
}

func writeConfig(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestVersion(t *testing.T) {
	for _, args := range [][]string{{"--version"}, {"-version"}, {"-v"}, {"--version=true"}, {"--name=x", "--version"}, {"version"}} {
		t.Run(strings.Join(args, " "), func(t *testing.T) {
			var out, errs bytes.Buffer
			if status := run(args, &out, &errs); status != 0 {
				t.Fatalf("exit status %d: %s", status, errs.String())
			}
			lines := strings.Split(out.String(), "\n")
			if lines[0] != "quorumkv Version: "+buildinfo.Version("") || lines[1] != "etcd Version: 3.7.5" {
				t.Fatalf("unexpected version text:\n%s", out.String())
			}
		})
	}
}

// Wrong use is one line that names the thing and the value, and exit status 2.
func TestWrongUse(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"--nme=x", "unknown flag --nme; did you mean --name?"},
		{"--listen-client-url=x", "unknown flag --listen-client-url; did you mean --listen-client-urls?"},
		{"--completely-different=x", "unknown flag --completely-different"},
		{"--name", "flag needs an argument: --name"},
		{"clutser", `"clutser" is neither a flag nor a command; did you mean "cluster"?`},
		{"--heartbeat-interval=abc",
			"--heartbeat-interval: \"abc\": expected milliseconds, such as 100, or a duration, such as 100ms or 1s"},
		{"--grpc-keepalive-timeout=20",
			"--grpc-keepalive-timeout: \"20\": expected a duration with a unit, such as 500ms, 20s or 2h"},
		{"--max-txn-ops=-1", `--max-txn-ops: "-1": out of range`},
		{"--max-concurrent-streams=4294967296", `--max-concurrent-streams: "4294967296": out of range`},
		{"--quota-backend-bytes=2GB", "--quota-backend-bytes: \"2GB\": ambiguous unit: 2GB can mean 2000000000 or 2147483648 bytes; " +
			"write the number of bytes, or 2GiB"},
		{"--enable-pprof=maybe", "--enable-pprof: \"maybe\": expected true or false"},
		{"--listen-peer-urls=127.0.0.1:2380",
			`--listen-peer-urls: "127.0.0.1:2380" is not a URL: write http://127.0.0.1:2380`},
		{"--listen-peer-urls=http://::1:2380",
			`--listen-peer-urls: "http://::1:2380" has an IPv6 address without brackets: write http://[::1]:2380`},
		{"--listen-peer-urls=fe80::1", `--listen-peer-urls: "fe80::1" has an IPv6 address without brackets: write http://[fe80::1]:PORT`},
		{"--initial-cluster=n1", "--initial-cluster: expected NAME=URL,NAME=URL, but one part is \"n1\""},
		{"--listen-client-urls=http://127.0.0.1:1", server.ErrAdvertiseClientURLs.Error()},
		{"--election-timeout=300", "--election-timeout 300ms must be at least 5 times heartbeat-interval 100ms"},
		{"--enable-pprof no", "\"no\" is neither a flag nor a command; a boolean flag takes its value after =, as in --enable-pprof=false"},
		{"--config-file=/nonexistent", "read --config-file: open /nonexistent: no such file or directory"},
		{"cluster --nodes=4", "--nodes 4: must be 1, 3 or 5, which tolerate zero, one or two failures"},
		{"--zone=-east", `--zone "-east" is not a zone name: use 1 to 63 letters, digits, '-', '_' and '.', with a letter or digit at each end`},
		{"--leader-priority=101", `--leader-priority "101" must be a number from 0 to 100, or a list of such numbers by zone, as in east=2,cloud=0`},
		{"cluster --zones=a,b", "--zones must name one zone for each of 1, 3 or 5 members, but names 2"},
		{"cluster --zones=a,b,c --nodes=5", "--zones must name one zone for each of the 5 members, but names 3"},
		{"cluster --zones=a,b,c --leader-priority=d=2", "--leader-priority names the zone d, which is not in --zones"},
		{"cluster --nodes=five", `invalid argument "five" for "--nodes" flag: must be an integer`},
		{"cluster --port=0", "--port 0: must be between 1 and 45534, because the ports of member 3 are 20000 higher"},
		{"cluster --port=25535 --nodes=5",
			"--port 25535: must be between 1 and 25534, because the ports of member 5 are 40000 higher"},
		{"cluster --node=3", "unknown flag --node; did you mean --nodes?"},
		{"cluster here", "\"here\" is neither a flag nor a command of cluster"},
	} {
		t.Run(c.args, func(t *testing.T) {
			var out, errs bytes.Buffer
			if status := run(strings.Fields(c.args), &out, &errs); status != 2 {
				t.Errorf("exit status %d, want 2", status)
			}
			if got, want := errs.String(), "quorumkv: "+c.want+"\n"; got != want {
				t.Errorf("got  %swant %s", got, want)
			}
			if out.Len() > 0 {
				t.Errorf("unexpected output: %s", out.String())
			}
		})
	}
}

// All mistakes of all sources are reported by one start, each in a line of its own, and none that only follows from another.
func TestAllMistakesAtOnce(t *testing.T) {
	file := writeConfig(t, "nam: a\nheartbeat-interval: soon\nelection-timeout: 300\nmax-txn-ops: 0\n")
	t.Setenv("ETCD_LOG_LEVEL", "loud")
	t.Setenv("ETCD_DISCOVERY", "https://discovery.example.com/1")
	var out, errs bytes.Buffer
	status := run([]string{"--nme", "x", "--log-formt=json", "--config-file", file, "--cors=ui", "--data-dir"}, &out, &errs)
	want := []string{
		"unknown flag --nme; did you mean --name?",
		"unknown flag --log-formt; did you mean --log-format?",
		"flag needs an argument: --data-dir",
		`PATH:1: unknown key "nam"; did you mean "name"?`,
		"PATH:2: heartbeat-interval: \"soon\": expected milliseconds, such as 100, or a duration, such as 100ms or 1s",
		"PATH:4: max-txn-ops 0 must be at least 1",
		"--cors \"ui\" must be * or an origin, such as https://ui.example.com:8080",
		`ETCD_LOG_LEVEL "loud" must be debug, info, warn or error`,
		"ETCD_DISCOVERY: etcd has this setting, but QuorumKV does not support it: " +
			"there is no discovery service; list the members in --initial-cluster, or use --discovery-srv",
	}
	got := strings.Split(strings.TrimSuffix(strings.ReplaceAll(errs.String(), file, "PATH"), "\n"), "\n")
	for i := range want {
		want[i] = "quorumkv: " + want[i]
	}
	if diff := cmp.Diff(want, got); diff != "" || status != 2 {
		t.Errorf("exit status %d; -want +got\n%s", status, diff)
	}
}

// What counts only for a member's first start shows once its data directory turned out to be empty.
func TestWrongFirstStart(t *testing.T) {
	for _, c := range []struct{ name, state, cluster, want string }{
		{"state", "existing", "n1=http://127.0.0.1:3", "initial-cluster-state existing: --initial-cluster must list at least one other " +
			"member to contact; alternatively, use --join"},
		{"name", "new", "n2=http://127.0.0.1:1",
			`initial-cluster has no member named "n1" (it has n2): set --name to this member's entry, or add one`},
		{"URL", "new", "n1=http://127.0.0.1:1,n2=http://127.0.0.1:2", "initial-cluster has n1=http://127.0.0.1:1 but " +
			"initial-advertise-peer-urls is http://127.0.0.1:3: set both to the same URLs"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var out, errs bytes.Buffer
			status := run([]string{"--name=n1", "--data-dir", t.TempDir(), "--log-outputs", filepath.Join(t.TempDir(), "log"),
				"--listen-client-urls=http://127.0.0.1:0", "--advertise-client-urls=http://127.0.0.1:0",
				"--listen-peer-urls=http://127.0.0.1:0", "--initial-advertise-peer-urls=http://127.0.0.1:3",
				"--initial-cluster", c.cluster, "--initial-cluster-state", c.state}, &out, &errs)
			if want := "quorumkv: " + c.want + "\n"; status != 2 || errs.String() != want {
				t.Errorf("exit status %d, want 2\ngot  %swant %s", status, errs.String(), want)
			}
		})
	}
}

func TestHelpNamesEverySettingAndNoForeignOne(t *testing.T) {
	var out bytes.Buffer
	if status := run([]string{"--help"}, &out, &out); status != 0 {
		t.Fatalf("exit status %d", status)
	}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	settings.AddFlags(flags)
	flags.VisitAll(func(f *pflag.Flag) {
		if shown := strings.Contains(out.String(), " --"+f.Name+" "); shown == f.Hidden {
			t.Errorf("--%s: shown %t, hidden %t", f.Name, shown, f.Hidden)
		}
	})
	if !strings.Contains(out.String(), "quorumkv cluster") {
		t.Error("no example for the cluster command")
	}
}

func TestHelpShowsEveryFlagInOneGroup(t *testing.T) {
	var grouped, visible, want []string
	for _, g := range settings.FlagGroups {
		grouped = append(grouped, g.Flags...)
		want = append(append(want, g.Title), g.Flags...)
	}
	newRoot().Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != dryRunFlag && f.Name != "help" && f.Name != "version" {
			visible = append(visible, f.Name)
		}
	})
	slices.Sort(grouped)
	slices.Sort(visible)
	if diff := cmp.Diff(visible, grouped); diff != "" {
		t.Errorf("each visible flag must be in exactly one of settings.FlagGroups (-visible +grouped):\n%s", diff)
	}

	var out bytes.Buffer
	run([]string{"--help"}, &out, &out)
	_, flags, _ := strings.Cut(out.String(), "Available Commands:")
	var got []string
	for _, m := range regexp.MustCompile(`(?m)^(?:(\S.*) flags:$| +(?:-\w, )?--(\S+))`).FindAllStringSubmatch(flags, -1) {
		got = append(got, m[1]+m[2])
	}
	if diff := cmp.Diff(append(want, "Other", "dry-run", "help", "version"), got); diff != "" {
		t.Errorf("headings and flags in the help (-want +got):\n%s", diff)
	}

	out.Reset()
	run([]string{"cluster", "--help"}, &out, &out)
	if !strings.Contains(out.String(), "\nFlags:\n      --nodes ") {
		t.Errorf("the flags of a subcommand must not be grouped:\n%s", out.String())
	}
}

// Every flag of etcd is known, so that none is mistaken for a spelling mistake.
func TestEtcdFlagsAreKnown(t *testing.T) {
	text, err := os.ReadFile("testdata/etcd-3.7.3-flags.txt")
	if err != nil {
		t.Fatal(err)
	}
	root := newRoot()
	for _, name := range strings.Fields(string(text)) {
		if root.Flags().Lookup(name) == nil {
			t.Errorf("--%s is unknown", name)
		}
	}
}

func TestHelpNamesSwitchesPlainly(t *testing.T) {
	var out bytes.Buffer
	if status := run([]string{"cluster", "--help"}, &out, &out); status != 0 || strings.Contains(out.String(), "true|false") {
		t.Errorf("exit status %d, help:\n%s", status, out.String())
	}
}

func TestCompletion(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		var out bytes.Buffer
		if status := run([]string{"completion", shell}, &out, &out); status != 0 || out.Len() == 0 {
			t.Errorf("%s: exit status %d, %d bytes", shell, status, out.Len())
		}
	}
	var out bytes.Buffer
	run([]string{"__complete", "--log-format", ""}, &out, &out)
	if !strings.HasPrefix(out.String(), "json\netcd-json\ntext\n") {
		t.Errorf("log-format completes to %q", out.String())
	}
}

// Whoever may ask a member for its command line, over HTTP, does not learn the drill token.
func TestSecretsAreHidden(t *testing.T) {
	for _, form := range []string{"--drills-token=open sesame", "-drills-token=open sesame", "--drills-token|open sesame",
		"-drills-token|open sesame|--enable-drills", "--drills-token"} {
		args := append([]string{"quorumkv", "--name", "open", "drills-token"}, strings.Split(form, "|")...)
		want := len(args)
		hideSecrets(args)
		text := strings.Join(args, " ")
		if strings.Contains(text, "sesame") || len(args) != want || !strings.HasPrefix(text, "quorumkv --name open drills-token") {
			t.Errorf("%s: %q", form, args)
		}
	}
}
