package availability

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/bench/chart"
	"github.com/quorumkv/quorumkv/test/e2e/haproxy"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/publish"
)

const (
	publishedPage  = "../../../docs/benchmarks.md"
	publishedData  = "availability.csv"
	publishedChart = "images/availability.svg" // relative to benchmarks.md
)

// publishedRuns is the least number of runs behind a published median.
const publishedRuns = 3

var errTooFewRuns = fmt.Errorf("the table and the chart are unchanged until %s has %d runs of each scenario", publishedData, publishedRuns)

// publishedScenario is a row of the table, for three members.
type publishedScenario struct {
	name, label string
	charted     bool
	route       route // "": the client has all endpoints
	python      bool
}

// The chart has the rows that are marked, and the row with the worst loss in percentage points.
var publishedScenarios = []publishedScenario{
	{name: "kill-leader", label: "Leader crashes", charted: true},
	{name: "isolate-leader", label: "Leader is cut off from its peers", charted: true},
	{name: "setups-isolate-leader", label: "Leader is cut off, Python client uses HAProxy", route: onePort, python: true},
	{name: "isolate-follower", label: "Follower is cut off from its peers"},
	{name: "setups-isolate-follower", label: "Follower is cut off, Python client uses HAProxy", route: onePort, python: true},
	{name: "broken-link", label: "One link to the leader breaks", charted: true},
	{name: "port-follower", label: "Follower's peer port is blocked"},
	{name: "loss-15", label: "Leader's links drop 15% of packets", charted: true},
	{name: "bandwidth-leader", label: "Leader's uplink is congested", charted: true},
	{name: "stall-disk-leader", label: "Leader's disk stalls", charted: true},
	{name: "slow-disk-leader", label: "Leader's disk is slow", charted: true},
	{name: "new-address", label: "Leader restarts at a new address"},
	{name: "vanish-leader", label: "Leader's host vanishes", charted: true},
	{name: "setups-vanish-leader", label: "Leader's host vanishes, client uses HAProxy", charted: true, route: threePorts},
	{name: "stop-leader", label: "Leader's process freezes"},
	{name: "restart-all", label: "All members restart"},
	{name: "partition-60", label: "All links fail"},
}

// isPublished also includes the scenarios behind the text below the table, and behind the table of docs/clients.md.
func (sc scenario) isPublished() bool {
	return slices.Contains([]string{"repeated-kills", "setups-observer-link"}, sc.name) ||
		slices.ContainsFunc(publishedScenarios, func(p publishedScenario) bool { return p.name == sc.name })
}

// publishedColumns are the columns of the table, by their titles in the data file.
var publishedColumns = []struct {
	source, title string
	decimals      int
}{{badColumn, "Failed or slow, %", 0}, {pauseColumn, "Pause, s", 1}, {"Plain watch, s", "Watch delay, s", 1}, {"Leases lost", "Leases lost", 0}}

// checkPublishable rejects the options that change what benchmarks.md describes.
func checkPublishable(t *testing.T, programs []cluster.Program) {
	if len(programs) != 2 || *duration != 0 || *kills != defaultKills || *secure || *keepAlive {
		t.Fatal("PUBLISH=1 needs both systems and the default settings.\nRemove SYSTEMS, DURATION, KILLS, SECURE and KEEPALIVE.")
	}
}

func publishResults(t *testing.T, programs []cluster.Program, rows []*row) {
	versions := map[string]string{}
	for _, program := range programs {
		version, err := publish.Version(program.Name, program.Path)
		testkit.Must(t, err)
		versions[program.Name] = version
	}
	testkit.Must(t, saveResults(publishedPage, programs, versions, rows))
	if err := renderResults(publishedPage); errors.Is(err, errTooFewRuns) {
		fmt.Println(err)
	} else {
		testkit.Must(t, err)
	}
}

// renderResults writes the table and the chart from the data file.
func renderResults(page string) error {
	records, err := publish.Read(page, publishedData)
	if err != nil {
		return err
	}
	var missing []string
	pair := func(sc publishedScenario, column string) (values [2]float64) {
		for i, system := range []string{"quorumkv", "etcd"} {
			if values[i] = medianOf(sc.runs(records, system), column); math.IsNaN(values[i]) && !slices.Contains(missing, sc.name) {
				missing = append(missing, sc.name)
			}
		}
		return values
	}
	loss := func(sc publishedScenario) float64 { bad := pair(sc, badColumn); return bad[0] - bad[1] }
	worst := slices.MaxFunc(publishedScenarios, func(a, b publishedScenario) int { return cmp.Compare(loss(a), loss(b)) })

	bars := chart.Bars{Title: "Requests that fail or take over 1 s", Subtitle: "Medians; three members; Go client unless noted; no pings",
		Names: [2]string{"QuorumKV", "etcd"}}
	titles := []string{"Failure"}
	for _, column := range publishedColumns {
		titles = append(titles, column.title)
	}
	text := tableLine(titles) + "|---|" + strings.Repeat("---:|", len(publishedColumns)) + "\n"
	for _, sc := range publishedScenarios {
		cells := []string{sc.label}
		for _, column := range publishedColumns {
			cells = append(cells, pairCell(pair(sc, column.source), column.decimals))
		}
		text += tableLine(cells)
		if sc.charted || sc == worst {
			bars.Pairs = append(bars.Pairs, chart.Pair{Label: sc.label, Percent: pair(sc, badColumn)})
		}
	}
	pause := pair(publishedScenario{name: "repeated-kills"}, pauseColumn)
	text += fmt.Sprintf("\nOver %d crashes of the leader, the median pause was %.2f s with QuorumKV and %.2f s with etcd.\n", defaultKills, pause[0], pause[1])
	if len(missing) > 0 {
		return fmt.Errorf("%w.\nRun: make availability MEMBERS=3 PUBLISH=1 SCENARIOS=%s", errTooFewRuns, strings.Join(missing, ","))
	}
	if err := publish.Replace(page, "availability", text); err != nil {
		return err
	}
	if err := publish.StateBuild(page); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(filepath.Dir(page), publishedChart), bars.SVG(), 0o666)
}

// pairCell shows QuorumKV's value and etcd's, in bold if QuorumKV's is over 5% higher, and differs after rounding.
func pairCell(values [2]float64, decimals int) string {
	scale := math.Pow10(decimals)
	format := func(v float64) string { return strconv.FormatFloat(math.Round(v*scale)/scale, 'f', decimals, 64) }
	own, base := format(values[0]), format(values[1])
	if own != base && values[0] > 1.05*values[1] {
		return "**" + own + " / " + base + "**"
	}
	return own + " / " + base
}

// copyPublishedPage copies benchmarks.md and its data files to a temporary directory.
func copyPublishedPage(t *testing.T) (page string) {
	page = filepath.Join(t.TempDir(), "page.md")
	testkit.Must(t, os.CopyFS(publish.Dir(page), os.DirFS(publish.Dir(publishedPage))))
	testkit.Must(t, os.Mkdir(filepath.Join(filepath.Dir(page), filepath.Dir(publishedChart)), 0o700))
	testkit.Must(t, os.WriteFile(page, readPageAndChart(t, publishedPage)[0], 0o600))
	return page
}

func readPageAndChart(t *testing.T, page string) (texts [][]byte) {
	for _, path := range []string{page, filepath.Join(filepath.Dir(page), publishedChart)} {
		text, err := os.ReadFile(path)
		testkit.Must(t, err)
		texts = append(texts, text)
	}
	return texts
}

func TestPublishedFiguresAreCurrent(t *testing.T) {
	if *publishing {
		t.Skip("the first runs of a new version leave too few results for the table")
	}
	if os.Getenv("UPDATE_DOCS") != "" {
		testkit.Must(t, renderResults(publishedPage))
	}
	page := copyPublishedPage(t)
	testkit.Must(t, renderResults(page))
	if !slices.EqualFunc(readPageAndChart(t, page), readPageAndChart(t, publishedPage), bytes.Equal) {
		t.Errorf("the table or the chart does not match %s.\nRun this test with UPDATE_DOCS=1.", publishedData)
	}
}

// TestPublishAbortedScenario needs a fourth run of one scenario, because etcd's part is aborted in the third.
func TestPublishAbortedScenario(t *testing.T) {
	page := copyPublishedPage(t)
	programs, versions := []cluster.Program{{Name: "quorumkv"}, {Name: "etcd"}}, map[string]string{"quorumkv": "new", "etcd": "3"}
	own := &result{experience: experience{badPercent: 7, pause: time.Second}}
	base := &result{experience: experience{badPercent: 5, pause: 2 * time.Second}}
	var rows []*row
	for _, sc := range scenarios {
		rows = append(rows, &row{scenario: sc, members: 3, results: []*result{own, base}})
	}
	through := func(check string, bad float64) []setupResult {
		e := experience{badPercent: bad}
		return []setupResult{{setup: setup{threePorts, false, check}, experience: e}, {setup: setup{onePort, true, check}, experience: e}}
	}
	own.setups, base.setups = through(haproxy.Serving, 1), slices.Concat(through("/livez", 9), through("/readyz", 4))
	restart := rows[slices.IndexFunc(rows, func(r *row) bool { return r.name == "restart-all" })]
	restart.results[0] = &result{experience: experience{badPercent: 50}} // the worst loss
	for _, own.badPercent = range []float64{90, 1} {
		testkit.Must(t, saveResults(page, programs, versions, rows))
	}
	own.badPercent = 7
	aborted := rows[slices.IndexFunc(rows, func(r *row) bool { return r.name == "kill-leader" })]
	aborted.results[1] = nil
	testkit.Must(t, saveResults(page, programs, versions, rows))
	if err := renderResults(page); err == nil || !strings.HasSuffix(err.Error(), "SCENARIOS=kill-leader") {
		t.Fatalf("the error must name the aborted scenario: %v", err)
	}

	aborted.results[1] = base
	testkit.Must(t, saveResults(page, programs, versions, []*row{aborted}))
	testkit.Must(t, renderResults(page))
	texts := readPageAndChart(t, page)
	for _, want := range []string{"| Leader crashes | **7 / 5** | 1.0 / 2.0 | 0.0 / 0.0 | 0 / 0 |\n", "HAProxy | 1 / 4 |", "with QuorumKV new and etcd 3."} {
		if !bytes.Contains(texts[0], []byte(want)) {
			t.Errorf("benchmarks.md lacks %q:\n%s", want, texts[0])
		}
	}
	if !bytes.Contains(texts[1], []byte(">7% QuorumKV<")) || !bytes.Contains(texts[1], []byte("All members restart")) {
		t.Errorf("the chart lacks the new result or the worst loss:\n%s", texts[1])
	}
}
