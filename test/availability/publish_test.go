package availability

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/bench/chart"
	"github.com/quorumkv/quorumkv/test/cluster"
	"github.com/quorumkv/quorumkv/test/internal/publish"
)

const (
	publishedPage  = "../../docs/benchmarks.md"
	publishedData  = "availability.csv"
	publishedChart = "images/availability.svg" // relative to benchmarks.md
)

// publishedScenarios are the rows of the table, for three members. The chart has those that are marked.
var publishedScenarios = []struct {
	name, label string
	charted     bool
}{
	{"kill-leader", "Leader crashes", true},
	{"isolate-leader", "Leader is cut off from its peers", true},
	{"isolate-follower", "Follower is cut off from its peers", true},
	{"broken-link", "One link to the leader breaks", true},
	{"port-follower", "Follower's peer port is blocked", false},
	{"loss-15", "Leader's links drop 15% of packets", true},
	{"bandwidth-leader", "Leader's uplink is congested", true},
	{"stall-disk-leader", "Leader's disk stalls", true},
	{"slow-disk-leader", "Leader's disk is slow", true},
	{"new-address", "Leader restarts at a new address", true},
	{"vanish-leader", "Leader's host vanishes", true},
	{"stop-leader", "Leader's process freezes", true},
	{"restart-all", "All members restart", false},
	{"partition-60", "All links fail", false},
}

// publishedColumns are the columns of the table, by their titles in the data file.
var publishedColumns = []struct {
	source, title string
	decimals      int
}{{badColumn, "Failed or slow, %", 0}, {pauseColumn, "Pause, s", 1}, {"Plain watch, s", "Watch delay, s", 1}, {"Leases lost", "Leases lost", 0}}

const badColumn, pauseColumn = "Bad, %", "Pause, s"

// checkPublishable rejects the options that change what benchmarks.md describes.
func checkPublishable(t *testing.T, programs []cluster.Program) {
	if len(programs) != 2 || *duration != 0 || *kills != defaultKills || *secure || *keepAlive || *mixed != 0 {
		t.Fatal("PUBLISH=1 needs both systems and the default settings.\nRemove SYSTEMS, DURATION, KILLS, SECURE, KEEPALIVE and MIXED.")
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
	testkit.Must(t, renderResults(publishedPage))
}

// saveResults writes the data file. It keeps the records of the same versions that were not measured again.
func saveResults(page string, programs []cluster.Program, versions map[string]string, rows []*row) error {
	records, err := publish.Read(page, publishedData)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	if slices.ContainsFunc(records, func(old publish.Record) bool { return old["version"] != versions[old["system"]] }) {
		records = nil
	}
	for _, r := range rows {
		for i, res := range r.results {
			system := programs[i].Name
			records = slices.DeleteFunc(records, isRecordOf(r.name, r.members, system))
			if res == nil {
				continue
			}
			record := publish.Record{"date": time.Now().UTC().Format(time.DateOnly), "system": system, "version": versions[system],
				"scenario": r.name, "members": strconv.Itoa(r.members)}
			for _, column := range columns {
				record[column.title] = column.cell(res)
			}
			records = append(records, record)
		}
	}
	titles := []string{"scenario", "members"}
	for _, column := range columns {
		titles = append(titles, column.title)
	}
	return publish.Write(page, publishedData, titles, records)
}

func isRecordOf(scenario string, members int, system string) func(publish.Record) bool {
	return func(r publish.Record) bool {
		return r["scenario"] == scenario && r["members"] == strconv.Itoa(members) && r["system"] == system
	}
}

// renderResults writes the table and the chart from the data file.
func renderResults(page string) error {
	records, err := publish.Read(page, publishedData)
	if err != nil {
		return err
	}
	var missing []string
	pair := func(scenario, column string) (values [2]float64) {
		for i, system := range []string{"quorumkv", "etcd"} {
			var record publish.Record
			if at := slices.IndexFunc(records, isRecordOf(scenario, 3, system)); at >= 0 {
				record = records[at]
			}
			var err error
			if values[i], err = strconv.ParseFloat(record[column], 64); err != nil && !slices.Contains(missing, scenario) {
				missing = append(missing, scenario)
			}
		}
		return values
	}

	bars := chart.Bars{Title: "Requests that fail or take over 1 s", Subtitle: "One run; three members; Go client without pings",
		Names: [2]string{"QuorumKV", "etcd"}}
	titles := []string{"Failure"}
	for _, column := range publishedColumns {
		titles = append(titles, column.title)
	}
	text := tableLine(titles) + "|---|" + strings.Repeat("---:|", len(publishedColumns)) + "\n"
	for _, sc := range publishedScenarios {
		cells := []string{sc.label}
		for _, column := range publishedColumns {
			cells = append(cells, pairCell(pair(sc.name, column.source), column.decimals))
		}
		text += tableLine(cells)
		if sc.charted {
			bars.Pairs = append(bars.Pairs, chart.Pair{Label: sc.label, Percent: pair(sc.name, badColumn)})
		}
	}
	pause := pair("repeated-kills", pauseColumn)
	text += fmt.Sprintf("\nOver %d crashes of the leader, the median pause was %.2f s with QuorumKV and %.2f s with etcd.\n", defaultKills, pause[0], pause[1])
	if len(missing) > 0 {
		return fmt.Errorf("%s lacks results, so the table and the chart are unchanged.\nRun: make availability MEMBERS=3 PUBLISH=1 SCENARIOS=%s",
			publishedData, strings.Join(missing, ","))
	}
	if err := publish.Replace(page, "availability", text); err != nil {
		return err
	}
	if err := publish.StateBuild(page); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(filepath.Dir(page), publishedChart), bars.SVG(), 0o666)
}

// pairCell shows QuorumKV's value and etcd's, in bold if QuorumKV's is higher after rounding.
func pairCell(values [2]float64, decimals int) string {
	own, base := strconv.FormatFloat(values[0], 'f', decimals, 64), strconv.FormatFloat(values[1], 'f', decimals, 64)
	if own != base && values[0] > values[1] {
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
	if os.Getenv("UPDATE_DOCS") != "" {
		testkit.Must(t, renderResults(publishedPage))
	}
	page := copyPublishedPage(t)
	testkit.Must(t, renderResults(page))
	if !slices.EqualFunc(readPageAndChart(t, page), readPageAndChart(t, publishedPage), bytes.Equal) {
		t.Errorf("the table or the chart does not match %s.\nRun this test with UPDATE_DOCS=1.", publishedData)
	}
}

// TestPublishAbortedScenario publishes a new build in two runs, because etcd's part of one scenario is aborted in the first.
func TestPublishAbortedScenario(t *testing.T) {
	page := copyPublishedPage(t)
	programs, versions := []cluster.Program{{Name: "quorumkv"}, {Name: "etcd"}}, map[string]string{"quorumkv": "new", "etcd": "3"}
	own := &result{experience: experience{badPercent: 7, pause: time.Second}}
	base := &result{experience: experience{badPercent: 5, pause: 2 * time.Second}}
	var rows []*row
	for _, sc := range scenarios {
		rows = append(rows, &row{scenario: sc, members: 3, results: []*result{own, base}})
	}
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
	for _, want := range []string{"| Leader crashes | **7 / 5** | 1.0 / 2.0 | 0.0 / 0.0 | 0 / 0 |\n", "with QuorumKV new and etcd 3."} {
		if !bytes.Contains(texts[0], []byte(want)) {
			t.Errorf("benchmarks.md lacks %q:\n%s", want, texts[0])
		}
	}
	if !bytes.Contains(texts[1], []byte(">7% QuorumKV<")) {
		t.Errorf("the chart lacks the new result:\n%s", texts[1])
	}
}
