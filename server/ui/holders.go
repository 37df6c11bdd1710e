package ui

import (
	"context"
	"slices"
	"strconv"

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
	newest := make(map[string]*peerpb.Renewal)
	for _, response := range u.reporter.AskAll(ctx, &peerpb.TellRequest{Leases: leases}) {
		for _, r := range response.Account.GetRenewals() {
			if id := hexLease(r.GetLease()); r.GetTime() > newest[id].GetTime() {
				newest[id] = r
			}
		}
	}
	return newest
}
