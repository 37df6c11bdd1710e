package ui

import (
	"context"
	"slices"
	"strconv"
	"sync"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// nameHolders adds to each holder and waiter the client that renews its lease. A client may use any member, so all members are asked.
func (u *UI) nameHolders(ctx context.Context, queues []uiapi.Queue) {
	var leases []int64
	for _, q := range queues {
		for _, w := range q.Waiting {
			id, _ := strconv.ParseUint(w.Lease, 16, 64) // written by hexLease
			leases = append(leases, int64(id))
		}
	}
	if len(leases) == 0 {
		return
	}
	slices.Sort(leases)
	newest := u.lastRenewals(ctx, slices.Compact(leases))
	for _, q := range queues {
		for i, w := range q.Waiting {
			q.Waiting[i].Client, q.Waiting[i].User = newest[w.Lease].GetClient(), newest[w.Lease].GetUser()
		}
	}
}

// lastRenewals returns the newest renewal that any reachable member has seen, by hexadecimal lease ID.
func (u *UI) lastRenewals(ctx context.Context, leases []int64) map[string]*peerpb.Renewal {
	ctx, cancel := context.WithTimeout(ctx, roundLimit)
	defer cancel()
	members, self, q := u.Member.Members(), u.Member.Status().MemberID, &peerpb.TellRequest{Leases: leases}
	accounts := make([]*peerpb.Account, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		if m.ID == self {
			accounts[i] = u.Account(q)
			continue
		}
		asking.Go(func() { accounts[i], _ = u.Member.Ask(ctx, m.ID, q) }) // an unreachable member contributes nothing
	}
	asking.Wait()
	newest := make(map[string]*peerpb.Renewal)
	for _, a := range accounts {
		for _, r := range a.GetRenewals() {
			if id := hexLease(r.GetLease()); r.GetTime() > newest[id].GetTime() {
				newest[id] = r
			}
		}
	}
	return newest
}
