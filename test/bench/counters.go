package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

const counterInterval = 100 * time.Millisecond

// counterLog has the increases of one of the kernel's counters.
type counterLog []increase

// increase is the difference between two consecutive readings.
type increase struct {
	Between period
	Amount  float64
}

func (l counterLog) during(p period) (sum float64) {
	for _, i := range l {
		if i.Between.overlaps(p) {
			sum += i.Amount
		}
	}
	return sum
}

// probeCounter reads a counter from a file until ctx ends.
func probeCounter(ctx context.Context, path string, parse func(text string) (float64, error)) (log counterLog, err error) {
	read := func() (float64, error) {
		text, err := os.ReadFile(path)
		if err != nil {
			return 0, err
		}
		return parse(string(text))
	}
	value, err := read()
	for err == nil && ctx.Err() == nil {
		begin, before := time.Now(), value
		pause(ctx, counterInterval)
		if value, err = read(); value > before {
			log = append(log, increase{periodSince(begin), value - before})
		}
	}
	return log, err
}

// stolenSeconds returns the steal time of all CPUs in /proc/stat.
func stolenSeconds(stat string) (float64, error) {
	const column, ticksPerSecond = 8, 100
	first, _, _ := strings.Cut(stat, "\n")
	fields := strings.Fields(first)
	if len(fields) <= column {
		return 0, fmt.Errorf("no steal time in %q", first)
	}
	ticks, err := strconv.ParseFloat(fields[column], 64)
	return ticks / ticksPerSecond, err
}

// reclaimedBytes returns the memory that the kernel has reclaimed or migrated according to /proc/vmstat. That work takes CPU time from busy
// processes, but hardly delays the other probes, because the scheduler prefers a process that has slept.
func reclaimedBytes(vmstat string) (sum float64, err error) {
	for line := range strings.Lines(vmstat) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), " "); name {
		case "pgsteal_anon", "pgsteal_file", "pgmigrate_success":
			pages, err := strconv.ParseFloat(value, 64)
			if err != nil {
				return 0, fmt.Errorf("%s: %w", name, err)
			}
			sum += pages * float64(os.Getpagesize())
		}
	}
	return sum, nil
}
