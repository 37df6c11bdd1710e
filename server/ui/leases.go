package ui

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/server/internal/leasepreview"
)

const (
	// shownLeases is how many leases are described. For each, the leader is asked.
	shownLeases = 500
	// askedAtOnce keeps that short if the leader is far away.
	askedAtOnce = 50
)

func hexLease(id int64) string { return fmt.Sprintf("%x", uint64(id)) }

func (u *UI) serveLeases(w http.ResponseWriter, r *http.Request) {
	l, err := u.describeLeases(u.Caller(r))
	if err != nil {
		refuse(w, err)
		return
	}
	reply(w, l)
}

func (u *UI) describeLeases(ctx context.Context) (l uiapi.Leases, err error) {
	client, kv := pb.NewLeaseClient(u.Calls), pb.NewKVClient(u.Calls)
	all, err := client.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	if err != nil {
		return l, err
	}
	l.Leases, l.Queues = []uiapi.Lease{}, []uiapi.Queue{}
	l.More = max(0, len(all.GetLeases())-shownLeases)
	queues := make(map[string]*uiapi.Queue)
	shown := all.GetLeases()[:min(len(all.GetLeases()), shownLeases)]
	times, errs := timesToLive(ctx, client, shown)
	for i, one := range shown {
		t, err := times[i], errs[i]
		if status.Code(err) == codes.PermissionDenied || err == nil && t.GetTTL() < 0 { // somebody else's, or over
			continue
		}
		if err != nil {
			return l, err
		}
		described := uiapi.Lease{ID: hexLease(one.GetID()), Granted: t.GetGrantedTTL(), Left: t.GetTTL(), Keys: t.GetKeys(), MoreKeys: t.omitted}
		l.Leases = append(l.Leases, described)
		for _, key := range t.GetKeys() {
			name, isPlace := strings.CutSuffix(string(key), "/"+described.ID)
			if !isPlace {
				continue
			}
			r, err := kv.Range(ctx, &pb.RangeRequest{Key: key, Serializable: true})
			if err != nil {
				return l, err
			}
			for _, k := range r.GetKvs() {
				if queues[name] == nil {
					queues[name] = &uiapi.Queue{Name: []byte(name)}
				}
				queues[name].Waiting = append(queues[name].Waiting, uiapi.Waiter{
					Lease: described.ID, Left: described.Left, Since: k.GetCreateRevision(), Value: k.GetValue(),
				})
			}
		}
	}
	for _, q := range queues {
		slices.SortFunc(q.Waiting, func(a, b uiapi.Waiter) int { return cmp.Compare(a.Since, b.Since) })
		l.Queues = append(l.Queues, *q)
	}
	slices.SortFunc(l.Queues, func(a, b uiapi.Queue) int { return slices.Compare(a.Name, b.Name) })
	slices.SortFunc(l.Leases, func(a, b uiapi.Lease) int { return cmp.Or(cmp.Compare(a.Left, b.Left), cmp.Compare(a.ID, b.ID)) })
	return l, nil
}

// timeToLive is a response that has only a preview of the keys.
type timeToLive struct {
	*pb.LeaseTimeToLiveResponse
	omitted int
}

// timesToLive has an answer or an error for each lease, up to the first error that is no refusal.
func timesToLive(ctx context.Context, client pb.LeaseClient, of []*pb.LeaseStatus) ([]timeToLive, []error) {
	ctx = leasepreview.Request(ctx)
	times, errs := make([]timeToLive, len(of)), make([]error, len(of))
	var asking sync.WaitGroup
	for first := range min(len(of), askedAtOnce) {
		asking.Go(func() {
			for i := first; i < len(of); i += askedAtOnce {
				var header metadata.MD
				r, err := client.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: of[i].GetID(), Keys: true}, grpc.Header(&header))
				times[i], errs[i] = timeToLive{r, leasepreview.Omitted(header)}, err
				if errs[i] != nil && status.Code(errs[i]) != codes.PermissionDenied {
					return
				}
			}
		})
	}
	asking.Wait()
	return times, errs
}
