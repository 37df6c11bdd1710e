package external

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

const limit = 3 * time.Minute

var keptReports = flag.String("reports", "", "keep the reports in this directory")

func TestMain(m *testing.M) {
	hosts.Isolate()
	os.Exit(m.Run())
}

func long(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	t.Parallel()
}

func started(t *testing.T, cfg cluster.Config) *cluster.Cluster {
	c := cluster.Start(t, cfg)
	c.AwaitHealthy()
	return c
}

// drill is a quorumctl that runs in a directory of its own.
type drill struct {
	*cluster.Command
	t      *testing.T
	dir    string
	events *os.File
}

// start runs a command line that ends in a drill, with a light load. The members' process IDs are in the variables n1, n2 and so on.
func start(t *testing.T, c *cluster.Cluster, line string) *drill {
	dir := t.TempDir()
	testkit.Must(t, unix.Mkfifo(filepath.Join(dir, "events"), 0o600))
	events, err := os.OpenFile(filepath.Join(dir, "events"), os.O_RDWR, 0)
	testkit.Must(t, err)
	t.Cleanup(func() { events.Close() })
	d := &drill{t: t, dir: dir, events: events}
	setup := fmt.Sprintf("cd '%s'; mkfifo input; export PATH='%s':$PATH QUORUMCTL_ENDPOINTS=%s", d.dir, filepath.Dir(cluster.Quorumctl(t)),
		strings.Join(c.Endpoints(), ","))
	for _, n := range c.Nodes {
		setup += fmt.Sprintf(" %s=%d", n.Name, n.PID())
	}
	d.Command = cluster.Background(t, "bash", []string{"-ec", setup + "; exec " + line + " --clients 2 --report report <>input"})
	return d
}

func observe(t *testing.T, c *cluster.Cluster, flags string) *drill {
	d := start(t, c, "quorumctl drill observe --duration 20m "+flags)
	d.AwaitLine("press Enter", limit)
	return d
}

func (d *drill) pressEnter() {
	testkit.Must(d.t, os.WriteFile(filepath.Join(d.dir, "input"), []byte("\n"), 0))
}

// file returns the content of a file in the drill's directory, or "".
func (d *drill) file(name string) string {
	text, _ := os.ReadFile(filepath.Join(d.dir, name))
	return string(text)
}

// awaitEvent returns the next word that --inject or --heal writes to the named pipe "events".
func (d *drill) awaitEvent() (word string) {
	testkit.Must(d.t, d.events.SetReadDeadline(time.Now().Add(limit)))
	if _, err := fmt.Fscanln(d.events, &word); err != nil {
		d.t.Fatalf("%v:\n%s", err, strings.Join(d.Lines(), "\n"))
	}
	return word
}

// anyVerdict stands for the exit codes 0 and 1.
const anyVerdict = -1

// ends checks the exit code and the output. The report is empty if the drill has not written one.
func (d *drill) ends(wantCode int, want ...string) (r report.Report) {
	d.t.Helper()
	code, output := d.AwaitExit(limit)
	d.t.Log(output)
	if code != wantCode && (wantCode != anyVerdict || code > 1) || slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(output, s) }) {
		d.t.Fatalf("exit code %d, want %d and %q\n%s", code, wantCode, want, d.file("report/commands.log"))
	}
	if text := d.file("report/report.json"); text != "" {
		testkit.Must(d.t, json.Unmarshal([]byte(text), &r))
	}
	if keep := *keptReports; keep != "" && r.Verdict != "" {
		testkit.Must(d.t, os.CopyFS(filepath.Join(keep, d.t.Name(), filepath.Base(d.dir)), os.DirFS(filepath.Join(d.dir, "report"))))
	}
	return r
}
