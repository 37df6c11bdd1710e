package main

import (
	"fmt"
	"math"
	"time"
)

// unit prints a figure, with three digits that count.
type unit func(float64) string

func plain(v float64) string {
	switch {
	case v == 0:
		return "0"
	case math.Abs(v) >= 100:
		return fmt.Sprintf("%.0f", v)
	case math.Abs(v) >= 10:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}

func whole(v float64) string { return fmt.Sprintf("%.0f", v) }

// quotient formats a ratio with two decimals, and never as 0.00.
func quotient(v float64) string {
	if v >= 0 && v < 0.005 {
		return "<0.01"
	}
	return fmt.Sprintf("%.2f", v)
}

func perSecond(v float64) string { return plain(v) + "/s" }

func cpuSeconds(v float64) string { return plain(v) + " s" }

func times(v float64) string { return plain(v) + "x" }

func seconds(v float64) string {
	d := time.Duration(v * float64(time.Second))
	switch {
	case d < time.Millisecond:
		return plain(v*1e6) + " µs"
	case d < time.Second:
		return plain(v*1e3) + " ms"
	default:
		return plain(v) + " s"
	}
}

// clock formats seconds since 1970 as the time of day in UTC.
func clock(v float64) string {
	return time.UnixMilli(int64(math.Round(v * 1e3))).UTC().Format(clockFormat)
}

func inBytes(v float64) string {
	switch {
	case math.Abs(v) >= 1<<30:
		return plain(v/(1<<30)) + " GiB"
	case math.Abs(v) >= 1<<20:
		return plain(v/(1<<20)) + " MiB"
	case math.Abs(v) >= 1<<10:
		return plain(v/(1<<10)) + " KiB"
	default:
		return plain(v) + " B"
	}
}

// rounded returns v with the precision with which u prints it.
func (u unit) rounded(v float64) float64 {
	var suffix string
	_, _ = fmt.Sscanf(u(v), "%f %s", &v, &suffix) // the suffix is optional
	if scale, ok := map[string]float64{"µs": 1e-6, "ms": 1e-3, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}[suffix]; ok {
		return v * scale
	}
	return v
}

// unitOf is that of a figure which no line of the table names.
var unitOf = map[string]unit{
	rate: plain, megabytes: plain, errorCount: plain,
	mean: seconds, p50: seconds, p99: seconds, serverCPU: plain, clientCPU: plain,
	memoryPeak: inBytes, filePeak: inBytes, heapMemory: inBytes, fileMemory: inBytes, bytesEach: inBytes,
	readyTime: seconds, servingTime: seconds, nodeCPU: cpuSeconds, caughtUp: seconds, idleP99: seconds, compactedP99: seconds, compactTime: seconds,
	saveTime: seconds, savedP99: seconds, slowdown: times, killGap: seconds, stopGap: seconds,
	calmGap: seconds, addGap: seconds, removeGap: seconds, joinTime: seconds, rateFirst: perSecond, rateThen: times,
	leaderPut: seconds, followerPut: seconds, leaderRange: seconds, followerRange: seconds,
	openRate: perSecond, usersRate: times, rateAfter: times, starvedJoins: whole,
	firstPart: seconds, lastPart: seconds, firstCPU: cpuSeconds, lastCPU: cpuSeconds, countTime: seconds, pageTime: seconds,
	smallWriteP99: seconds, largeWriteP99: seconds, readP99: seconds, aloneWriteP99: seconds, aloneReadP99: seconds,
	writeSlowdown: times, readSlowdown: times, totalCPU: cpuSeconds, heavyTime: seconds,
	elections: whole, membersDown: whole, failedRuns: whole, heavyErrors: whole, leasesLost: whole, compactions: whole,
	usualLeasesLost: whole,
	extraCPU:        cpuSeconds, fileAtHalf: inBytes, fileAtEnd: inBytes, fileBound: inBytes, fileGrowth: times, fileByBound: times,
	leaseP50: seconds, leaseP99: seconds, podP50: seconds, podP99: seconds, relistTime: seconds, serverCores: plain, clientCores: plain,
	deviceWrites: inBytes, writeOperations: plain, processWrites: inBytes, throttledShare: quotient, directorySize: inBytes,
	putResponse: seconds, settledMemory: inBytes, operationTime: seconds, stalls: whole, ownStalls: whole, longestWrite: seconds,
	slowestRequest: seconds, idleStall: seconds, plainSync: seconds, stealTime: seconds,
	slowestRequest + startedAt: clock, idleStall + startedAt: clock, plainSync + startedAt: clock,
	idleStall + duringSlowest: seconds, plainSync + duringSlowest: seconds, stealTime + duringSlowest: seconds,
	reclaimed: inBytes, reclaimed + duringSlowest: inBytes,
	failedWrites: whole, wrongEvents: whole, wrongKeys: whole,
	listCPU: seconds, listTime: seconds, defragmentP99: seconds, defragmentSlowdown: times, defragmentTime: seconds, fileShrink: times,
}
