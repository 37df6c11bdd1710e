package main

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"
)

const stallLatency = 100 * time.Millisecond

// Names of the figures of stalls.
const (
	stalls       = "seconds with a write over 100 ms"
	ownStalls    = "such seconds in which the bare fsync loop ran normally"
	longestWrite = "longest write"
)

// stall is the slowest write of one second, if it took longer than stallLatency, with what the probes saw during it.
type stall struct {
	write           period
	sync, oversleep time.Duration
	reclaimed       float64 // bytes
}

// findStalls takes the due time and the latency of each write, and returns the stalls in the order of time.
func findStalls(writes iter.Seq2[time.Time, time.Duration], log probeLog) (all []stall) {
	slowest := map[int64]period{}
	for due, latency := range writes {
		if latency > stallLatency && latency > slowest[due.Unix()].Length {
			slowest[due.Unix()] = period{due, latency}
		}
	}
	for _, second := range slices.Sorted(maps.Keys(slowest)) {
		write := slowest[second]
		all = append(all, stall{write: write, reclaimed: log.Reclaims.during(write),
			sync: longestDuring(log.Syncs, write).Length, oversleep: longestDuring(log.Oversleeps, write).Length})
	}
	return all
}

// explained reports whether any program with a WAL would have stalled. A write that just misses a batch waits for several syncs in a row,
// so the probes explain a latency of up to three times their own delay.
func (s stall) explained() bool { return 3*(s.sync+s.oversleep) >= s.write.Length }

func (s stall) String() string {
	return fmt.Sprintf("a write took %s at %s (during it: %s %s, %s %s, %s %s)", seconds(s.write.Length.Seconds()), s.write.Start.UTC().Format(clockFormat),
		idleStall, seconds(s.oversleep.Seconds()), plainSync, seconds(s.sync.Seconds()), reclaimed, inBytes(s.reclaimed))
}
