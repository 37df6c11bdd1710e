package main

import (
	"math"
	"slices"
	"testing"
)

func roundsWith(figure string, values ...float64) (all []sample) {
	for _, v := range values {
		all = append(all, sample{figure: v})
	}
	return all
}

func TestVerdict(t *testing.T) {
	rounds := func(values ...float64) []sample { return roundsWith(mean, values...) }
	latency, throughput, incidents := lower("", mean, seconds, 0), line{figure: mean, unit: perSecond}, counted("", mean)
	for _, tt := range []struct {
		line      line
		own, base []sample
		want      string
	}{
		{latency, rounds(1), rounds(100), "100× better"},
		{latency, rounds(1, 4, 5), rounds(2, 2, 10), "undecided (1.00 s–5.00 s against 2.00 s–10.0 s)"},
		{latency, rounds(3, 4, 9), rounds(1, 2, 2), "**2.0× worse**"},
		{latency, rounds(0.1586), rounds(0.596), "3.7× better"}, // 159 ms
		{latency, rounds(0.0005), rounds(2), "4000× better"},
		{lower("", mean, inBytes, 0), rounds(1 << 29), rounds(1 << 30), "2.0× better"},
		{latency, rounds(1.04), rounds(1), "equal"},
		{latency, rounds(0.9, 1.4, 1.9), rounds(1, 1, 1), "undecided (900 ms–1.90 s against 1.00 s–1.00 s)"},
		{latency, rounds(1), []sample{{failedRuns: 1}}, ""},
		{throughput, rounds(1), rounds(2), "**2.0× worse**"},
		{incidents, rounds(0, 0, 1), rounds(0, 0, 0), "**worse**"},
		{incidents, rounds(3), rounds(3), "equal"},
		{incidents, rounds(0), rounds(3), "better"},

		// The ranges overlap because the machine's speed changes, but each pair shows the loss.
		{latency, rounds(2, 4.2, 6, 7.8, 10), rounds(1, 2, 3, 4, 5), "**2.0× worse**"},
		// Equal medians of noisy rounds are no evidence of equality.
		{latency, rounds(0.25, 0.5, 1, 2, 4), rounds(1, 1, 1, 1, 1), "undecided (0.26 to 3.90 of etcd's)"},
		{latency, rounds(0.98, 0.99, 1, 1.01, 1.02), rounds(1, 1, 1, 1, 1), "equal"},
		{throughput, rounds(1.6, 1.7, 1.8, 1.9, 2), rounds(1, 1, 1, 1, 1), "1.8× better"},
	} {
		if got := tt.line.verdict(results{quorumKV: tt.own, etcd: tt.base}); got != tt.want {
			t.Errorf("%v against %v: got %q, want %q", tt.own, tt.base, got, tt.want)
		}
	}
}

func TestIntervalOf(t *testing.T) {
	// The logarithms are -2 to 2, so their standard error is the square root of 0.5.
	low, high := intervalOf([]float64{math.Exp(-2), math.Exp(-1), 1, math.E, math.Exp(2)}, confidence95)
	if want := math.Exp(2.776 * math.Sqrt(0.5)); math.Abs(high-want) > 1e-9 || math.Abs(low-1/want) > 1e-9 {
		t.Errorf("got %v to %v, want %v to %v", low, high, 1/want, want)
	}
}

func TestRoundsOfTheHeadline(t *testing.T) {
	for _, tt := range []struct {
		name, row string
		ratios    []float64 // repeated
		want      int
	}{
		{"a clear win", "tool-put-1000", []float64{1.7, 1.8}, 5},
		{"a noisy win", "tool-put-1000", []float64{1.1, 1.8}, 10},
		{"only noise", "tool-put-1000", []float64{0.5, 2}, 15},
		{"not in the README", "tool-put-1", []float64{0.5, 2}, 3},
	} {
		found, done := results{}, 0
		for ; done < 3 || wantsRound(rowsOf(tt.row), map[string]results{tt.row: found}, done); done++ {
			found[quorumKV] = slices.Concat(found[quorumKV], roundsWith(rate, tt.ratios[done%len(tt.ratios)]))
			found[etcd] = slices.Concat(found[etcd], roundsWith(rate, 1))
		}
		if done != tt.want {
			t.Errorf("%s: %d rounds, want %d", tt.name, done, tt.want)
		}
	}
}
