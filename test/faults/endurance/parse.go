package endurance

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// parsePlan reads the option EVENTS.
func parsePlan(text string, m mode) (plan []event, err error) {
	for group := range strings.SplitSeq(text, ",") {
		var events []event
		for part := range strings.SplitSeq(group, "+") {
			e, err := parseEvent(strings.Fields(part), m)
			if err != nil {
				return nil, fmt.Errorf("event %q: %w", strings.TrimSpace(part), err)
			}
			events = append(events, e)
		}
		events[0].during = events[1:]
		plan = append(plan, events[0])
	}
	return plan, nil
}

func parseEvent(words []string, m mode) (e event, err error) {
	if len(words) > 0 {
		e.kind, words = kind(words[0]), words[1:]
	}
	properties, known := kinds[e.kind]
	if !known {
		return e, fmt.Errorf("want one of the kinds %v", slices.Sorted(maps.Keys(kinds)))
	}
	if e.kind == switchover && m != withPatroni {
		return e, errors.New("a switchover needs MODE=patroni")
	}
	if properties.targets != nil {
		if len(words) == 0 || !slices.Contains(properties.targets, host(words[0])) {
			return e, fmt.Errorf("want one of the hosts %v", properties.targets)
		}
		e.target, words = host(words[0]), words[1:]
	}
	if len(words) > 0 {
		e.length, err = time.ParseDuration(strings.Join(words, " "))
	}
	return e, err
}
