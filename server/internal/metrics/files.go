package metrics

import "github.com/prometheus/client_golang/prometheus"

var descFileProblems = desc("quorumkv_file_problems",
	"Number of file problems that need operator action, by kind: certificates, audit-log or token-keys. Endpoint status has the details.",
	"kind")

// FileProblems is the collector of problems with files that an operator maintains. Each scrape calls it for the counts by kind of file.
type FileProblems func() map[string]int

// Describe implements prometheus.Collector.
func (FileProblems) Describe(ch chan<- *prometheus.Desc) { ch <- descFileProblems }

// Collect implements prometheus.Collector.
func (count FileProblems) Collect(ch chan<- prometheus.Metric) {
	for kind, n := range count() {
		ch <- prometheus.MustNewConstMetric(descFileProblems, prometheus.GaugeValue, float64(n), kind)
	}
}
