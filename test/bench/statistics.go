package main

import (
	"math"
	"slices"
)

// spread is the middle and the ends of a set of figures.
type spread struct{ median, least, most float64 }

func spreadOf(values []float64) spread {
	if len(values) == 0 {
		return spread{}
	}
	sorted := slices.Sorted(slices.Values(values))
	middle := (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
	return spread{middle, sorted[0], sorted[len(sorted)-1]}
}

// figures are one figure of all rounds; fewer when some have none.
func figures(rounds []sample, name string) (values []float64) {
	for _, s := range rounds {
		if v, ok := s[name]; ok {
			values = append(values, v)
		}
	}
	return values
}

// total adds up one figure of all rounds.
func total(rounds []sample, name string) (sum float64) {
	for _, s := range rounds {
		sum += s[name]
	}
	return sum
}

// ratios divide a figure of each round by the same figure of the same round of another system.
func ratios(a, b []sample, name string) (values []float64) {
	for i := range min(len(a), len(b)) {
		if _, ok := a[i][name]; ok && b[i][name] != 0 {
			values = append(values, a[i][name]/b[i][name])
		}
	}
	return values
}

// confidence has the two-sided quantiles of Student's t distribution, for intervalRounds to mostRounds samples.
type confidence [mostRounds - intervalRounds + 1]float64

var (
	confidence95 = confidence{2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228, 2.201, 2.179, 2.160, 2.145}
	confidence99 = confidence{4.604, 4.032, 3.707, 3.499, 3.355, 3.250, 3.169, 3.106, 3.055, 3.012, 2.977}
)

// intervalOf returns the confidence interval of the geometric mean of at least intervalRounds positive ratios.
func intervalOf(ratios []float64, level confidence) (low, high float64) {
	n := float64(len(ratios))
	var mean, variance float64
	for _, r := range ratios {
		mean += math.Log(r) / n
	}
	for _, r := range ratios {
		variance += math.Pow(math.Log(r)-mean, 2) / (n - 1)
	}
	margin := level[min(len(ratios), mostRounds)-intervalRounds] * math.Sqrt(variance/n)
	return math.Exp(mean - margin), math.Exp(mean + margin)
}
