package availability

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// result is one system's part of a row.
type result struct {
	experience
	failovers      []failover
	leaderChanges  int
	leaderReplaced bool // at the end of the fault
	catchUp        catchUp
	terms          uint64
	recovery       time.Duration
	findings       string
	sentBytes      int64
	setups         []setupResult
}

const badColumn, pauseColumn, sentColumn = "Bad, %", "Pause, s", "Sent, kB"

// A column's cell is empty if the figure does not apply.
var columns = []struct {
	title string
	cell  func(*result) string
}{
	{pauseColumn, pauseCell},
	{badColumn, func(r *result) string { return fmt.Sprintf("%.1f", r.badPercent) }},
	{"Bad in second half, %", func(r *result) string { return fmt.Sprintf("%.1f", r.lateBadPercent) }},
	{"Median put, ms", func(r *result) string { return fmt.Sprint(r.latePut.Milliseconds()) }},
	{"Leader changes", func(r *result) string { return fmt.Sprint(r.leaderChanges) }},
	{"Terms", func(r *result) string { return fmt.Sprint(r.terms) }},
	{"Split votes", splitVotesCell},
	{"Leases lost", func(r *result) string { return fmt.Sprint(r.leasesLost) }},
	{"Plain watch, s", func(r *result) string { return seconds(r.plainDelay, 1) }},
	{"Require-leader watch, s", func(r *result) string { return seconds(r.requireLeaderDelay, 1) }},
	{"Recovery, s", func(r *result) string { return seconds(r.recovery, 1) }},
	{"`doctor`", func(r *result) string { return r.findings }},
	{"Failed, %", func(r *result) string { return fmt.Sprintf("%.1f", r.failedPercent) }},
	{"Catch-up", func(r *result) string { return r.catchUp.String() }},
	{"Served again, s", func(r *result) string { return seconds(r.servedAgain, 1) }},
	{sentColumn, func(r *result) string { return fmt.Sprint(r.sentBytes / 1000) }},
}

func seconds(d time.Duration, decimals int) string { return fmt.Sprintf("%.*f", decimals, d.Seconds()) }

func pauseCell(r *result) string {
	if len(r.failovers) == 0 {
		return seconds(r.pause, 2)
	}
	var pauses []time.Duration
	for _, f := range r.failovers {
		pauses = append(pauses, f.pause)
	}
	return seconds(median(pauses), 3)
}

func splitVotesCell(r *result) string {
	if len(r.failovers) == 0 {
		return ""
	}
	var sum uint64
	for _, f := range r.failovers {
		sum += f.splitVotes
	}
	return fmt.Sprint(sum)
}

func table(programs []cluster.Program, rows []*row) string {
	var names []string
	for _, program := range programs {
		names = append(names, strings.Replace(program.Name, "quorumkv", "QuorumKV", 1))
	}
	titles := []string{"Scenario (" + strings.Join(names, " / ") + ")", "Members"}
	for _, column := range columns {
		titles = append(titles, column.title)
	}
	lines := []string{tableLine(titles), tableLine(slices.Repeat([]string{"---"}, len(titles)))}
	for _, r := range rows {
		lines = append(lines, r.markdown())
	}
	return strings.Join(lines, "")
}

func (r *row) markdown() string {
	cells := []string{r.name, fmt.Sprint(r.members)}
	for _, column := range columns {
		var figures []string
		for _, res := range r.results {
			if res == nil {
				figures = append(figures, "failed")
			} else if figure := column.cell(res); figure != "" {
				figures = append(figures, figure)
			}
		}
		cells = append(cells, strings.Join(figures, " / "))
	}
	return tableLine(cells)
}

func tableLine(cells []string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

// setupsTable has a line for each client of the scenarios with setups. It is empty if none has run.
func setupsTable(programs []cluster.Program, rows []*row) string {
	var lines []string
	for _, r := range rows {
		for i, res := range r.results {
			if res == nil {
				continue
			}
			for _, u := range res.setups {
				lines = append(lines, fmt.Sprintf("| %s | %s | %s | %.1f | %.1f | %.1f | %d | %d | %d |\n", r.name, programs[i].Name, u.setup,
					u.badPercent, u.failedPercent, u.servedAgain.Seconds(), u.watchEnds, u.leasesLost, u.falseEvictions))
			}
		}
	}
	if len(lines) == 0 {
		return ""
	}
	titles := []string{"Scenario", "System", "Setup", "Bad, %", "Failed, %", "Served again, s", "Watches ended", "Leases lost", "Healthy members evicted"}
	return tableLine(titles) + tableLine(slices.Repeat([]string{"---"}, len(titles))) + strings.Join(lines, "")
}
