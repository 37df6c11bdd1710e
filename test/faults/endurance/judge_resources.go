package endurance

import "slices"

// resource is something that a member must not accumulate.
type resource struct {
	name    string
	metric  string
	unit    float64
	slack   float64 // growth that is noise, in addition to a tenth
	samples []float64
}

// diskUsage is a metric that the test measures itself.
const diskUsage = "disk_usage_bytes"

func resources() []*resource {
	return []*resource{
		{name: "heap, MB", metric: "go_memstats_heap_alloc_bytes", unit: 1e6, slack: 2},
		{name: "heap objects, thousands", metric: "go_memstats_heap_objects", unit: 1e3, slack: 5},
		{name: "goroutines", metric: "go_goroutines", unit: 1, slack: 3},
		{name: "file descriptors", metric: "process_open_fds", unit: 1, slack: 1},
		{name: "data directory, MB", metric: diskUsage, unit: 1e6},
	}
}

// medians returns the median of each of so many equal parts of the samples.
func (r *resource) medians(parts int) (medians []float64) {
	for part := range slices.Chunk(r.samples[len(r.samples)%parts:], len(r.samples)/parts) {
		medians = append(medians, slices.Sorted(slices.Values(part))[len(part)/2])
	}
	return medians
}

// grows compares the last third of the run with the second. In the first, caches and the WAL fill up.
func (r *resource) grows() bool {
	thirds := r.medians(3)
	return thirds[2] > 1.1*thirds[1]+r.slack
}
