package ui

import (
	"context"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/server/busy"
	"github.com/quorumkv/quorumkv/server/internal/clusterstatus"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// shownPrefixes is how many of the busiest are shown.
const shownPrefixes = 15

func (u *UI) busiest(ctx context.Context) []uiapi.BusyPrefix {
	sums := make(map[string]busy.Counts)
	for _, r := range u.reporter.AskAll(ctx, &peerpb.TellRequest{Busiest: true}) {
		for _, b := range r.Account.GetBusiest() {
			s := sums[string(b.GetPrefix())]
			s.Add(busy.Counts{
				Reads: b.GetReads(), Writes: b.GetWrites(), BytesRead: b.GetBytesRead(), BytesWritten: b.GetBytesWritten(),
			})
			sums[string(b.GetPrefix())] = s
		}
	}
	var all []busy.Prefix
	for name, counts := range sums {
		all = append(all, busy.Prefix{Name: name, Counts: counts})
	}
	busy.Sort(all)
	all = busy.Telling(all)
	list := []uiapi.BusyPrefix{}
	for _, p := range all[:min(len(all), shownPrefixes)] {
		list = append(list, uiapi.BusyPrefix{
			Prefix: []byte(p.Name), Reads: clusterstatus.Round(p.Reads), Writes: clusterstatus.Round(p.Writes),
			BytesRead: clusterstatus.Round(p.BytesRead), BytesWritten: clusterstatus.Round(p.BytesWritten),
		})
	}
	return list
}
