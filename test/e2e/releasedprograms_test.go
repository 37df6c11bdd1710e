package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// releasedCommands are lines of scripts that people have. Those that write come in pairs of the same effect.
const releasedCommands = `put app/1 one
get app/1
get app/ --prefix -w json
get app/ --prefix -w fields
get app/1 --print-value-only
get nothing
get app/1 --rev 99999
del nothing
member list
member list -w table
member list -w json
endpoint health
endpoint health -w json
endpoint status --cluster
endpoint status --cluster -w json
endpoint status -w table
endpoint hashkv --cluster
alarm list
lease list
lease timetolive 123
lease grant ten
put
get
nonsense
compaction 99999
move-leader 123
check files /does/not/exist
version
`

// TestReleasedScripts runs the lines with quorumctl of the first release and with today's, against one cluster: standard
// output and exit codes are what scripts rely on.
func TestReleasedScripts(t *testing.T) {
	t.Parallel()
	old := released(t)
	quorumctl := quorumctlPath(t)
	c := cluster.Start(t, cluster.Config{})
	run := func(path, line string) string {
		r := runTool(t, path, c.Endpoints(0), "", strings.Fields(line))
		text := collapse(durations.ReplaceAllString(r.stdout, "$$TIME"))
		for _, m := range volatile {
			text = m.ReplaceAllString(text, "$$VOLATILE")
		}
		return fmt.Sprintf("%sexit code %d", text, r.code)
	}
	run(quorumctl, "put app/1 zero")
	for line := range strings.Lines(releasedCommands) {
		line = strings.TrimSpace(line)
		if strings.Contains(line, "--cluster") {
			c.AwaitEqual() // a follower must not catch up between the two commands
		}
		want := run(old.Quorumctl, line)
		got := run(quorumctl, line)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("quorumctl %s: -%s +now\n%s", line, firstRelease, diff)
		}
	}
}

// volatile is what differs between two answers of one cluster, or says which build it is.
var volatile = []*regexp.Regexp{
	regexp.MustCompile(`quorumctl version: .*`),
	regexp.MustCompile(`(API|etcd) version: .*`),
	regexp.MustCompile(`"?(revision|Revision|version|Version|mod_revision|ModRevision|dbSize\w*|raft\w*Index)"? ?: ?"?[0-9]+`),
}

// TestReleasedFlags: whatever the help of the first release names is still taken.
func TestReleasedFlags(t *testing.T) {
	t.Parallel()
	old := released(t)
	now := cluster.QuorumKV(t)
	compareHelp(t, old.Server.Path, now.Path)
	compareHelp(t, old.Quorumctl, quorumctlPath(t))
}

var (
	flagInHelp    = regexp.MustCompile(`(?m)^ {2,}(?:-\w, )?(--[a-z0-9-]+)`)
	commandInHelp = regexp.MustCompile(`(?m)^  ([a-z][a-z-]+) +[A-Z]`)
)

// compareHelp walks through the commands of the old program.
func compareHelp(t *testing.T, old, now string, command ...string) {
	t.Helper()
	args := append(slices.Clone(command), "--help")
	before, after := cluster.Run(t, old, args, time.Minute), cluster.Run(t, now, args, time.Minute)
	flags := flagInHelp.FindAllStringSubmatch(before.Stdout, -1)
	if before.Code != 0 || len(flags) == 0 || after.Code != 0 {
		t.Errorf("%s %s: exit code %d and %d flags, now exit code %d", filepath.Base(now), strings.Join(args, " "), before.Code,
			len(flags), after.Code)
	}
	for _, flag := range flags {
		if !slices.ContainsFunc(flagInHelp.FindAllStringSubmatch(after.Stdout, -1), func(m []string) bool { return m[1] == flag[1] }) {
			t.Errorf("%s %s: %s is gone", filepath.Base(now), strings.Join(command, " "), flag[1])
		}
	}
	for _, sub := range commandInHelp.FindAllStringSubmatch(before.Stdout, -1) {
		if name := sub[1]; name != "help" && name != "completion" {
			compareHelp(t, old, now, append(slices.Clone(command), name)...)
		}
	}
}

// TestReleasedConfiguration starts today's program with a configuration file that has every key of the first release.
func TestReleasedConfiguration(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.New(t, cluster.Config{Nodes: 1})
	n := c.Nodes[0]
	text, err := os.ReadFile(filepath.Join(releasedDirs, firstRelease+".yaml"))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "quorumkv.yaml")
	write(t, path, strings.NewReplacer("$DIR", n.Dir, "$CLIENT", n.ClientURL(), "$PEER", "http://"+n.PeerAddr).Replace(string(text)))
	cluster.Background(t, c.Program.Path, []string{"--config-file=" + path}).AwaitLine("ready to serve client requests", time.Minute)
	status, err := c.Status(0)
	if err != nil {
		t.Fatal(err)
	}
	if status.DbSizeQuota != 1<<30 {
		t.Errorf("quota %d, want that of the file", status.DbSizeQuota)
	}
	members, err := c.Client(0).MemberList(t.Context())
	if err != nil || len(members.Members) != 1 || members.Members[0].Name != "from-file" {
		t.Errorf("members %v, %v: want the name of the file", members, err)
	}
}

// TestReleasedMetrics: every series that dashboards found is still there under its name, with at least the labels it had.
func TestReleasedMetrics(t *testing.T) {
	t.Parallel()
	old := released(t)
	labels := func(p cluster.Program) map[string][]string {
		c := cluster.Start(t, cluster.Config{Nodes: 1, Program: p})
		putMany(t, c, 10)
		text, err := c.Nodes[0].Get("/metrics")
		if err != nil {
			t.Fatal(err)
		}
		found := map[string][]string{}
		for line := range strings.Lines(text) {
			if name := seriesName.FindString(line); name != "" {
				found[name] = nil
				for _, label := range labelName.FindAllStringSubmatch(line, -1) {
					found[name] = append(found[name], label[1])
				}
			}
		}
		return found
	}
	now := labels(cluster.QuorumKV(t))
	for name, had := range labels(old.Server) {
		has, there := now[name]
		if !there {
			t.Errorf("%s is gone", name)
		}
		for _, label := range had {
			if there && !slices.Contains(has, label) {
				t.Errorf("%s has no label %s any more", name, label)
			}
		}
	}
}

var (
	seriesName = regexp.MustCompile(`^[a-z0-9_]+`)
	labelName  = regexp.MustCompile(`[{,]([a-zA-Z_]+)="`)
)
