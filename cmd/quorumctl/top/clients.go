package top

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

const (
	// namesInCell is how many keys or waiting clients a row names.
	namesInCell = 3
	// shownSlowRequests leaves room for the other sections. The JSON output has all.
	shownSlowRequests = 5
)

// writeClients begins with what is short: a screen may have no room for all leases.
func writeClients(s *sheet, c *uiapi.Clients, n notation) {
	var busiest, locks, watches, granted [][]string
	for _, b := range c.Busiest {
		busiest = append(busiest, []string{
			cmp.Or(string(b.Prefix), "(no slash)"), n.decimal(b.Reads), n.decimal(b.Writes), n.byteRate(b.BytesRead), n.byteRate(b.BytesWritten),
		})
	}
	for _, x := range c.Watches {
		watches = append(watches, []string{x.Client, x.User, firstFew(x.Ranges, 0, rangeText)})
	}
	held := cmp.Or(c.Leases, &uiapi.Leases{})
	for _, q := range held.Queues {
		turn := min(1, len(q.Waiting))
		locks = append(locks, []string{string(q.Name), firstFew(q.Waiting[:turn], 0, n.waiter), firstFew(q.Waiting[turn:], 0, n.waiter)})
	}
	for _, l := range held.Leases {
		keys := firstFew(l.Keys, l.MoreKeys, func(key []byte) string { return string(key) })
		granted = append(granted, []string{l.ID, n.duration(l.Left) + " of " + n.duration(l.Granted), keys})
	}
	section := func(title, part string, allowed bool, rows [][]string, columns ...string) {
		switch {
		case c.Problems[part] != "":
			s.sayIn(warning, "%s: unavailable: %s", title, c.Problems[part])
			s.gap()
		case !allowed:
			s.say("%s: permission denied.", title)
			s.gap()
		case len(rows) == 0:
			s.say("%s: none.", title)
			s.gap()
		default:
			s.sayIn(strong, "%s:", title)
			s.table(rows, columns...)
		}
	}
	section("Busiest keys, per second", "busiest", c.Busiest != nil, busiest, "PREFIX", "READS", "WRITES", "READ", "WRITTEN")
	if len(c.Slow) > 0 {
		s.sayIn(strong, "Slow requests on this member (latest %d):", min(len(c.Slow), shownSlowRequests))
		s.table(slowRows(c.Slow), "TIME", "TOOK", "MOSTLY IN", "CLIENT", "USER", "REQUEST")
	}
	section("Locks and elections", "leases", c.Leases != nil, locks, "NAME", n.holderTitle(), "WAITING")
	section("Watches on this member", "watches", c.Watches != nil, watches, "CLIENT", "USER", "KEYS")
	section("Leases", "leases", c.Leases != nil, granted, "LEASE", "LEFT", "KEYS")
	if held.More > 0 {
		s.say("There are %d more leases: quorumctl lease list", held.More)
	}
}

func slowRows(requests []uiapi.SlowRequest) (rows [][]string) {
	for _, r := range requests[:min(len(requests), shownSlowRequests)] {
		phase, request := "", r.Method
		if len(r.Phases) > 0 {
			phase = r.Phases[0].Name
		}
		if len(r.Keys.First) > 0 {
			request += " " + rangeText(r.Keys)
		}
		rows = append(rows, []string{time.UnixMilli(r.Time).Format(time.TimeOnly), milliseconds(r.Took), phase, r.Client, r.User, request})
	}
	return rows
}

func firstFew[T any](list []T, omitted int, text func(T) string) string {
	var names []string
	for _, one := range list[:min(len(list), namesInCell)] {
		names = append(names, text(one))
	}
	if more := len(list) + omitted - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

func rangeText(r uiapi.Range) string {
	switch first, end := string(r.First), string(r.End); {
	case end == "":
		return first
	case first == "\x00" && end == "\x00":
		return "all keys"
	case end == "\x00":
		return first + " and all later keys"
	case end == clientv3.GetPrefixRangeEnd(first):
		return first + "..."
	default:
		return first + " up to " + end
	}
}
