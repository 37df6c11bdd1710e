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

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// releasedCommands are lines of scripts that people have.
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

// programFixtures has a directory of golden files for each recorded commit, with what users of its programs rely on.
const programFixtures = releasedDirs + "/programs"

// TestRecordPrograms writes the directory of a commit in [programFixtures].
func TestRecordPrograms(t *testing.T) {
	old, dir := releaseToRecord(t), filepath.Join(programFixtures, *record)
	testkit.Must(t, os.MkdirAll(dir, 0o755))
	write(t, filepath.Join(dir, "scripts.txt"), scriptOutput(t, old.Quorumctl))
	write(t, filepath.Join(dir, "flags.txt"), flagsInHelp(t, old.Server.Path)+flagsInHelp(t, old.Quorumctl))
	write(t, filepath.Join(dir, "metrics.txt"), metricLabels(t, old.Server))
}

// TestReleasedScripts compares standard output and exit codes, which scripts rely on.
func TestReleasedScripts(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	got := scriptOutput(t, quorumctlPath(t))
	for _, dir := range fixtureDirs(t, programFixtures+"/*") {
		matchFixture(t, dir, "scripts.txt", got)
	}
}

// scriptOutput runs releasedCommands with a quorumctl against a new cluster of the current build, in which n1 leads.
func scriptOutput(t *testing.T, quorumctl string) string {
	c := cluster.Start(t, cluster.Config{Movable: true})
	makeLeader(t, c, 0)
	put(t, c, "app/1", "zero")
	var names []string
	for i, id := range c.MemberIDs() {
		n, name := c.Nodes[i], "$"+string(rune('A'+i))
		names = append(names, n.ClientAddr, name+"_ADDRESS", fmt.Sprint(id), name+"_ID", fmt.Sprintf("%x", id), name+"_HEX_ID")
	}
	var out strings.Builder
	for line := range strings.Lines(releasedCommands) {
		c.AwaitEqual()
		r := runTool(t, quorumctl, c.Endpoints(0), "", strings.Fields(line))
		text := strings.NewReplacer(names...).Replace(collapse(durations.ReplaceAllString(r.stdout, "$$TIME")))
		for _, m := range volatile {
			text = m.ReplaceAllString(text, "$$VOLATILE")
		}
		if strings.HasPrefix(line, "endpoint status") {
			text = statusFigure.ReplaceAllString(text, "$$N")
		}
		fmt.Fprintf(&out, "> %s%sexit code %d\n", line, text, r.code)
	}
	return out.String()
}

// statusFigure matches the sizes, terms and indexes of a member, which depend on timing.
var statusFigure = regexp.MustCompile(`[0-9][0-9.]*`)

// volatile is what differs between two runs, or says which build it is.
var volatile = []*regexp.Regexp{
	regexp.MustCompile(`quorumctl version: .*`),
	regexp.MustCompile(`(API|etcd) version: .*`),
	regexp.MustCompile(`"?(revision|Revision|version|Version|mod_revision|ModRevision|dbSize\w*|raft\w*Index|raft_term|RaftTerm)"? ?: ?"?[0-9]+`),
}

// TestReleasedFlags checks that the help still has every command and flag of the recorded releases.
func TestReleasedFlags(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	expectReleasedWords(t, "flags.txt", flagsInHelp(t, cluster.QuorumKV(t).Path)+flagsInHelp(t, quorumctlPath(t)))
}

// expectReleasedWords compares lines of the form "NAME: WORD..." with the golden files. Names and words may be added, but not removed.
func expectReleasedWords(t *testing.T, file, got string) {
	t.Helper()
	parse := func(text string) map[string][]string {
		words := map[string][]string{}
		for line := range strings.Lines(text) {
			name, rest, _ := strings.Cut(line, ":")
			words[name] = strings.Fields(rest)
		}
		return words
	}
	now := parse(got)
	for _, dir := range fixtureDirs(t, programFixtures+"/*") {
		golden, err := os.ReadFile(filepath.Join(dir, file))
		testkit.Must(t, err)
		for name, had := range parse(string(golden)) {
			has, exists := now[name]
			if gone := slices.DeleteFunc(had, func(word string) bool { return slices.Contains(has, word) }); !exists {
				t.Errorf("%s: %s is gone", dir, name)
			} else if len(gone) > 0 {
				t.Errorf("%s: %s has lost %v", dir, name, gone)
			}
		}
	}
}

var (
	flagInHelp    = regexp.MustCompile(`(?m)^ {2,}(?:-\w, )?(--[a-z0-9-]+)`)
	commandInHelp = regexp.MustCompile(`(?m)^  ([a-z][a-z-]+) +[A-Z]`)
)

// flagsInHelp returns a line with the flags of a command, and of each of its subcommands.
func flagsInHelp(t *testing.T, program string, command ...string) string {
	t.Helper()
	text := strings.Join(append([]string{filepath.Base(program)}, command...), " ") + ":"
	help := cluster.Run(t, program, append(slices.Clone(command), "--help"), time.Minute)
	flags := flagInHelp.FindAllStringSubmatch(help.Stdout, -1)
	if help.Code != 0 || len(flags) == 0 {
		t.Fatalf("%s --help exits with code %d, and has %d flags", text, help.Code, len(flags))
	}
	for _, flag := range flags {
		text += " " + flag[1]
	}
	text += "\n"
	for _, sub := range commandInHelp.FindAllStringSubmatch(help.Stdout, -1) {
		if name := sub[1]; name != "help" && name != "completion" {
			text += flagsInHelp(t, program, append(slices.Clone(command), name)...)
		}
	}
	return text
}

// TestReleasedConfiguration starts today's program with a configuration file that has every key of the first release.
func TestReleasedConfiguration(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.New(t, cluster.Config{Nodes: 1})
	n := c.Nodes[0]
	text, err := os.ReadFile(filepath.Join(releasedDirs, "80772fc.yaml"))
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
	onlyQuorumKV(t)
	expectReleasedWords(t, "metrics.txt", metricLabels(t, cluster.QuorumKV(t)))
}

// metricLabels returns a line with the labels of each series that a server exports.
func metricLabels(t *testing.T, server cluster.Program) string {
	c := cluster.Start(t, cluster.Config{Nodes: 1, Program: server})
	putMany(t, c, 10)
	text, err := c.Nodes[0].Get("/metrics")
	testkit.Must(t, err)
	var lines []string
	for line := range strings.Lines(text) {
		if series := seriesName.FindString(line); series != "" {
			series += ":"
			for _, label := range labelName.FindAllStringSubmatch(line, -1) {
				series += " " + label[1]
			}
			lines = append(lines, series+"\n")
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "")
}

var (
	seriesName = regexp.MustCompile(`^[a-z0-9_]+`)
	labelName  = regexp.MustCompile(`[{,]([a-zA-Z_]+)="`)
)
