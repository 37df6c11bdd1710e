package main

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/check"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/drills/fakedrills"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/script"
)

// TestExamples executes every example of every help page: what the help shows must work. Commands that run until they are
// stopped are interrupted when they have printed something.
func TestExamples(t *testing.T) {
	loads := check.EtcdctlLoads()
	loads.PerfDuration = 200 * time.Millisecond
	loads.Data = map[string]check.DataLoad{"s": {Keys: 100, Clients: 5}, "m": {Keys: 200, Clients: 10}}
	f := fakeserver.Start(t)
	backups := makeBackups(t, f.Address)
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		if cmd.Hidden {
			return
		}
		if cmd.Name() != "help" && strings.TrimSpace(cmd.Example) == "" {
			t.Errorf("%s has no example", cmd.CommandPath())
		}
		for _, e := range examples(t, cmd.Example) {
			var stdout, stderr bytes.Buffer
			a := newApp(strings.NewReader(e.stdin), &stdout, &stderr, []string{"QUORUMCTL_ENDPOINTS=" + f.Address})
			a.drills, a.loads = fakedrills.Drills{}.Engine(t, f.Note), loads
			if e.args[0] == "drill" {
				t.Chdir(t.TempDir()) // where it leaves its report
				fakedrills.LeaveHistory(t, "drill-failover-20261126-153012")
			}
			if slices.Contains([]string{"check", "recover", "defrag", "auth"}, e.args[0]) {
				t.Chdir(t.TempDir())
				leaveMember(t, "n1.quorumkv", sampleOfThree)
			}
			if e.args[0] == "cert" {
				t.Chdir(t.TempDir())
				makeCertificates(t, ".")
			}
			if e.args[0] == "snapshot" || e.args[0] == "backup" {
				t.Chdir(t.TempDir())
				if err := os.CopyFS(".", os.DirFS(backups)); err != nil {
					t.Fatal(err)
				}
			}
			if e.args[0] == "elect" || e.args[0] == "backup" && e.args[1] == "run" ||
				e.args[0] == "lock" && !slices.Contains(e.args, "--") {
				interruptOnOutput(a)
			}
			if e.args[0] == "alarm" {
				f.Raise(pb.AlarmType_NOSPACE)
			}
			again := f.Remember()
			if slices.Contains([]string{"auth", "user", "role"}, e.args[0]) {
				addUsers(t, f.Address)
			}
			code := a.run(e.args)
			again()
			f.Raise()
			if !slices.Contains(exampleCodes(e), code) || stdout.Len() == 0 && code != exit.InvalidInput {
				t.Errorf("%q: exit code %d, %d bytes of output\n%s", e.args, code, stdout.Len(), stderr.String())
			}
		}
		for _, c := range cmd.Commands() {
			visit(c)
		}
	}
	a := newApp(nil, nil, nil, nil)
	a.drills = fakedrills.Drills{}.Engine(t, f.Note)
	visit(a.newRoot())
}

// addUsers makes what the examples of auth, user and role are about.
func addUsers(t *testing.T, server string) {
	t.Helper()
	for _, line := range []string{"user add root:secret", "user add alice:secret", "role add reader", "user grant-role alice reader",
		"role grant-permission reader read greeting", "role grant-permission reader read config/ --prefix"} {
		var stderr bytes.Buffer
		a := newApp(nil, io.Discard, &stderr, []string{"QUORUMCTL_ENDPOINTS=" + server})
		if code := a.run(strings.Fields(line)); code != 0 {
			t.Fatalf("%s: exit code %d\n%s", line, code, stderr.String())
		}
	}
}

// makeBackups makes a folder with a snapshot and a continuous backup.
func makeBackups(t *testing.T, server string) string {
	t.Helper()
	folder := t.TempDir()
	for _, line := range []string{"snapshot save " + folder + "/backup.db", "backup run --to " + folder + "/backups"} {
		var stdout, stderr bytes.Buffer
		a := newApp(nil, &stdout, &stderr, []string{"QUORUMCTL_ENDPOINTS=" + server})
		interruptOnOutput(a)
		if code := a.run(strings.Fields(line)); code != 0 {
			t.Fatalf("%s: exit code %d\n%s", line, code, stderr.String())
		}
	}
	return folder
}

// exampleCodes are the exit codes of an example that works.
func exampleCodes(e example) []int {
	switch strings.Join(e.args[:min(2, len(e.args))], " ") {
	case "watch -i":
		return []int{exit.InvalidInput} // at the end of its input
	case "check perf":
		return []int{0, exit.Failure} // a busy machine may be too slow
	}
	if e.args[0] == "endpoint" && slices.Contains(e.args, "--cluster") {
		return []int{exit.Failure} // two members of the fake server share a URL, so one is skipped
	}
	if e.args[0] == "watch" {
		return []int{exit.Interrupted} // the server ends it
	}
	return []int{0}
}

type example struct {
	args  []string
	stdin string
}

// examples reads the lines of an Example text: commands, with redirections and here documents as in a shell.
func examples(t *testing.T, text string) []example {
	t.Helper()
	var all []example
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		line, ok := strings.CutPrefix(strings.TrimSpace(lines[i]), "quorumctl ")
		if !ok {
			if strings.TrimSpace(lines[i]) != "" {
				t.Errorf("not a command: %q", lines[i])
			}
			continue
		}
		var e example
		if command, _, ok := strings.Cut(line, " <<'EOF'"); ok {
			line = command
			for i++; i < len(lines) && strings.TrimSpace(lines[i]) != "EOF"; i++ {
				e.stdin += lines[i] + "\n"
			}
		} else if command, _, ok := strings.Cut(line, " < "); ok {
			line, e.stdin = command, "content"
		} else {
			line, _, _ = strings.Cut(line, " > ")
		}
		if strings.HasSuffix(line, " -i") && e.stdin == "" {
			e.stdin = "\n\n\n"
		}
		if strings.HasPrefix(line, "user ") && e.stdin == "" {
			e.stdin = "secret\nsecret\n"
		}
		words, err := script.Words(line)
		if err != nil {
			t.Fatal(err)
		}
		e.args = words
		asks := strings.Contains(line, "--endpoints") && !strings.HasPrefix(line, "drill ") // whose engine is a fake
		if asks || strings.HasPrefix(line, "make-mirror ") {
			continue // names machines that are not ours to ask
		}
		all = append(all, e)
	}
	return all
}

// TestFlags pins names, short forms and defaults to etcdctl 3.7's.
func TestFlags(t *testing.T) {
	want := map[string]string{
		"quorumctl": "auth-jwt-token= cacert= cert= command-timeout=5s debug=false dial-timeout=2s " +
			"discovery-srv-name= discovery-srv=(d) endpoints=[127.0.0.1:2379] hex=false insecure-discovery=true " +
			"insecure-skip-tls-verify=false insecure-transport=true keepalive-time=2s keepalive-timeout=6s key= " +
			"max-recv-bytes=0 max-request-bytes=0 password= user= write-out=simple(w)",
		"quorumctl put": "ignore-lease=false ignore-value=false lease=0 prev-kv=false",
		"quorumctl get": "consistency=l count-only=false from-key=false keys-only=false limit=0 max-create-rev=0 " +
			"max-mod-rev=0 min-create-rev=0 min-mod-rev=0 order= prefix=false print-value-only=false rev=0 sort-by= " +
			"stream=false",
		"quorumctl del":              "from-key=false prefix=false prev-kv=false range=false",
		"quorumctl top":              "clients=false drills-token= drills=false keys=false",
		"quorumctl txn":              "interactive=false(i)",
		"quorumctl status":           "can-stop=[] links=false",
		"quorumctl doctor":           "bundle= quiet=false(q)",
		"quorumctl usage":            "consistency=l depth=1 limit=20 separator=/ top=5",
		"quorumctl compaction":       "physical=false",
		"quorumctl watch":            "interactive=false(i) prefix=false prev-kv=false progress-notify=false rev=0",
		"quorumctl lease timetolive": "keys=false",
		"quorumctl lease keep-alive": "once=false",
		"quorumctl lock":             "ttl=10",
		"quorumctl elect":            "listen=false(l)",
		"quorumctl make-mirror": "dest-cacert= dest-cert= dest-insecure-transport=true dest-key= dest-password= dest-prefix= " +
			"dest-user= max-txn-ops=128 no-dest-prefix=false prefix= rev=0",
		"quorumctl check perf":             "auto-compact=false auto-defrag=false load=s prefix=/etcdctl-check-perf/",
		"quorumctl check datascale":        "auto-compact=false auto-defrag=false load=s prefix=/etcdctl-check-datascale/",
		"quorumctl claim-volume":           "permit=false",
		"quorumctl defrag":                 "cluster=false data-dir=",
		"quorumctl endpoint":               "cluster=false",
		"quorumctl endpoint hashkv":        "rev=0",
		"quorumctl member add":             "learner=false peer-urls= standby=false",
		"quorumctl member list":            "consistency=l",
		"quorumctl member remove":          "confirm= dead=false",
		"quorumctl member update":          "peer-urls=",
		"quorumctl user add":               "interactive=true new-user-password= no-password=false",
		"quorumctl user get":               "detail=false",
		"quorumctl user passwd":            "interactive=true",
		"quorumctl role grant-permission":  "from-key=false prefix=false",
		"quorumctl role revoke-permission": "from-key=false prefix=false",
		"quorumctl cert init":              "dir=tls",
		"quorumctl cert member":            "dir=tls",
		"quorumctl cert client":            "dir=tls",
		"quorumctl cert show":              "dir=tls",
		"quorumctl cert revoke":            "dir=tls",
		"quorumctl snapshot since":         "identity=[] limit=20 s3-instance-role=false temp-dir=",
		"quorumctl snapshot save":          "keep-last=0 recipient=[] recipients-file=[] s3-instance-role=false s3-sse-kms-key-id= s3-sse= temp-dir=",
		"quorumctl snapshot status":        "identity=[] s3-instance-role=false temp-dir=",
		"quorumctl auth disable":           "data-dir=",
		"quorumctl backup run":             "history-key-file= interval=10s keep=7d listen-metrics= recipient=[] recipients-file=[] s3-instance-role=false s3-sse-kms-key-id= s3-sse= temp-dir= to=",
		"quorumctl backup status":          "identity=[] quick=false s3-instance-role=false temp-dir=",
		"quorumctl recover":                "accept-loss= exact-revisions=false plan=false raise-revision=false stop-before-index=0 to=",
		"quorumctl snapshot restore": "bump-revision=0 data-dir= exact-revisions=false identity=[] initial-advertise-peer-urls= " +
			"initial-cluster-token= initial-cluster= initial-memory-map-size= mark-compacted=true name= revision=0 s3-instance-role=false " +
			"skip-hash-check=false temp-dir= time= wal-dir= without-auth=false",
		"quorumctl drill check": "json=false",
		"quorumctl drill run": "clients=0 drills-token= duration=0s json=false keep=false leader-priority= local=0 report= rounds=0 seed=0 " +
			"server= tls=false zones=[]",
	}
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		var flags []string
		cmd.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
			text := f.Name + "=" + f.DefValue
			if f.Shorthand != "" {
				text += "(" + f.Shorthand + ")"
			}
			flags = append(flags, text)
		})
		slices.Sort(flags)
		path := cmd.CommandPath()
		if cmd.GroupID == "drills" {
			path = "quorumctl drill run"
		}
		if got := strings.Join(flags, " "); got != want[path] {
			t.Errorf("%s\n got %s\nwant %s", cmd.CommandPath(), got, want[path])
		}
		for _, c := range cmd.Commands() {
			visit(c)
		}
	}
	a := newApp(nil, nil, nil, nil)
	a.drills = fakedrills.Drills{}.Engine(t, nil)
	visit(a.newRoot())
}

func TestHelp(t *testing.T) {
	for _, args := range []string{"", "help", "--help", "put --help", "help endpoint status", "endpoint", "options",
		"watch --help", "lease", "help lease keep-alive", "lock --help", "elect --help", "make-mirror --help", "check",
		"auth", "user", "role", "help user add", "help role grant-permission", "help check perf", "help check files", "help recover", "cert", "help cert member", "snapshot",
		"help snapshot save", "help snapshot since", "help snapshot restore", "snapshot status --help", "backup", "help backup run",
		"help backup status"} {
		var stdout, stderr bytes.Buffer
		code := newApp(strings.NewReader(""), &stdout, &stderr, nil).run(strings.Fields(args))
		if code != 0 || stderr.Len() != 0 {
			t.Errorf("quorumctl %s: exit code %d\n%s", args, code, stderr.String())
		}
		for line := range strings.Lines(stdout.String()) {
			if strings.Contains(line, "etcdctl ") {
				t.Errorf("quorumctl %s names another program: %s", args, line)
			}
		}
	}
}

func TestVersion(t *testing.T) {
	version = "1.2.3"
	defer func() { version = "" }()
	for _, arg := range []string{"version", "--version"} {
		var stdout, stderr bytes.Buffer
		newApp(strings.NewReader(""), &stdout, &stderr, nil).run([]string{arg})
		if want := "quorumctl version: 1.2.3\nAPI version: 3.7\n"; stdout.String() != want {
			t.Errorf("%s: got %q, want %q", arg, stdout.String(), want)
		}
	}
}

// TestCompletion lets shells that are installed check their script, and asks for some completions.
func TestCompletion(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		var stdout, stderr bytes.Buffer
		code := newApp(strings.NewReader(""), &stdout, &stderr, nil).run([]string{"completion", shell})
		if code != 0 || !strings.Contains(stdout.String(), "quorumctl") {
			t.Errorf("%s: exit code %d, %d bytes\n%s", shell, code, stdout.Len(), stderr.String())
		}
		if shell == "powershell" {
			continue // has no flag to check a script without running it
		}
		if path, err := exec.LookPath(shell); err == nil {
			check := exec.Command(path, "-n")
			check.Stdin = &stdout
			if out, err := check.CombinedOutput(); err != nil {
				t.Errorf("%s -n: %v\n%s", shell, err, out)
			}
		}
	}
	for args, want := range map[string]string{
		"get --order ":                  "ASCEND DESCEND",
		"get -w ":                       "fields json protobuf simple table",
		"member list --consis":          "--consistency",
		"endpoint h":                    "hashkv health",
		"completion ":                   "bash fish powershell zsh",
		"lease ":                        "grant keep-alive list revoke timetolive",
		"check perf --load ":            "large medium small xLarge",
		"watch --progress":              "--progress-notify",
		"user ":                         "add delete get grant-role list passwd revoke-role",
		"role grant-permission reader ": "read readwrite write",
		"make-mirror --dest-p":          "--dest-password --dest-prefix",
		"drill ":                        "check failover list rolling-restart run split-brain",
		"drill run ":                    "failover rolling-restart split-brain",
		"drill run failover ":           "",
		"drill failover --lo":           "--local",
		"drill run --local ":            "3 5",
	} {
		var stdout, stderr bytes.Buffer
		a := newApp(strings.NewReader(""), &stdout, &stderr, nil)
		a.drills = fakedrills.Drills{}.Engine(t, nil)
		a.run(append([]string{"__complete"}, strings.Split(args, " ")...))
		var got []string
		for line := range strings.Lines(stdout.String()) {
			if word, _, _ := strings.Cut(strings.TrimSpace(line), "\t"); !strings.HasPrefix(word, ":") {
				got = append(got, word)
			}
		}
		slices.Sort(got)
		if strings.Join(got, " ") != want {
			t.Errorf("completing %q: got %q, want %s", args, got, want)
		}
	}
}
