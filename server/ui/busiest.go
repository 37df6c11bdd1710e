package ui

import (
	"context"
	"sync"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/server/busy"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// shownPrefixes is how many of the busiest are shown.
const shownPrefixes = 15

func (u *UI) busiest(ctx context.Context) []uiapi.BusyPrefix {
	ctx, cancel := context.WithTimeout(ctx, roundLimit)
	defer cancel()
	var mu sync.Mutex
	sums := make(map[string]busy.Counts)
	take := func(list []*peerpb.Busy) {
		mu.Lock()
		defer mu.Unlock()
		for _, b := range list {
			s := sums[string(b.GetPrefix())]
			s.Add(busy.Counts{
				Reads: b.GetReads(), Writes: b.GetWrites(), BytesRead: b.GetBytesRead(), BytesWritten: b.GetBytesWritten(),
			})
			sums[string(b.GetPrefix())] = s
		}
	}
	var asking sync.WaitGroup
	self := u.Member.Status().MemberID
	for _, m := range u.Member.Members() {
		if m.ID == self {
			take(u.Member.Busiest())
			continue
		}
		asking.Go(func() {
			if a, err := u.Member.Ask(ctx, m.ID, &peerpb.TellRequest{Busiest: true}); err == nil {
				take(a.GetBusiest())
			}
		})
	}
	asking.Wait()
	var all []busy.Prefix
	for name, counts := range sums {
		all = append(all, busy.Prefix{Name: name, Counts: counts})
	}
	busy.Sort(all)
	all = busy.Telling(all)
	list := []uiapi.BusyPrefix{}
	for _, p := range all[:min(len(all), shownPrefixes)] {
		list = append(list, uiapi.BusyPrefix{
			Prefix: []byte(p.Name), Reads: brief(p.Reads), Writes: brief(p.Writes),
			BytesRead: brief(p.BytesRead), BytesWritten: brief(p.BytesWritten),
		})
	}
	return list
}
