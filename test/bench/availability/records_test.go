package availability

import (
	"math"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/publish"
)

// saveResults adds a run to the data file, and drops the runs of other versions. Each client setup has a record of its own.
func saveResults(page string, programs []cluster.Program, versions map[string]string, rows []*row) error {
	records, err := publish.Read(page, publishedData)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	if slices.ContainsFunc(records, func(old publish.Record) bool { return old["version"] != versions[old["system"]] }) {
		records = nil
	}
	add := func(r *row, system string, u setup, res result) {
		record := publish.Record{"date": time.Now().UTC().Format(time.DateOnly), "system": system, "version": versions[system],
			"scenario": r.name, "members": strconv.Itoa(r.members), "setup": u.String()}
		for _, column := range columns {
			if u.route == allEndpoints || column.title != sentColumn { // the traffic of the other setups is not measured
				record[column.title] = column.cell(&res)
			}
		}
		records = append(records, record)
	}
	for _, r := range rows {
		for i, res := range r.results {
			if res == nil {
				continue
			}
			add(r, programs[i].Name, setup{route: allEndpoints}, *res)
			for _, u := range res.setups {
				if u.route != allEndpoints {
					own := *res
					own.experience = u.experience
					add(r, programs[i].Name, u.setup, own)
				}
			}
		}
	}
	titles := []string{"scenario", "members", "setup"}
	for _, column := range columns {
		titles = append(titles, column.title)
	}
	return publish.Write(page, publishedData, titles, records)
}

// runs returns a system's records of the scenario. Of etcd's health checks, it selects the check with the fewest bad requests.
func (sc publishedScenario) runs(records []publish.Record, system string) (best []publish.Record) {
	setups := []setup{{route: allEndpoints}}
	if sc.route != "" {
		setups = slices.DeleteFunc(setupsOf(cluster.Program{Name: system}), func(u setup) bool { return u.route != sc.route || u.python != sc.python })
	}
	for _, u := range setups {
		found := slices.DeleteFunc(slices.Clone(records), func(r publish.Record) bool {
			return r["scenario"] != sc.name || r["members"] != "3" || r["system"] != system || r["setup"] != u.String()
		})
		if best == nil || medianOf(found, badColumn) < medianOf(best, badColumn) {
			best = found
		}
	}
	return best
}

// medianOf returns NaN if too few runs have a number in the column.
func medianOf(runs []publish.Record, column string) float64 {
	var values []float64
	for _, run := range runs {
		if value, err := strconv.ParseFloat(run[column], 64); err == nil {
			values = append(values, value)
		}
	}
	if len(values) < publishedRuns {
		return math.NaN()
	}
	slices.Sort(values)
	return (values[len(values)/2] + values[(len(values)-1)/2]) / 2
}
