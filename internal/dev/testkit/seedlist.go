package testkit

import (
	"fmt"
	"strconv"
	"strings"
)

// ParseSeeds parses a list such as "3,10..12".
func ParseSeeds(text string) (seeds []uint64, err error) {
	for _, item := range strings.Fields(strings.ReplaceAll(text, ",", " ")) {
		from, to, isRange := strings.Cut(item, "..")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.ParseUint(from, 10, 63)
		last, lastErr := strconv.ParseUint(to, 10, 63)
		if firstErr != nil || lastErr != nil || last < first {
			return nil, fmt.Errorf("%q is neither a seed nor a range such as 1..20", item)
		}
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}
	return seeds, nil
}
