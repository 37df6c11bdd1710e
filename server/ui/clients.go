package ui

import (
	"context"
	"encoding/json"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/server/internal/clusterstatus"
)

// What clients do and hold is gathered for each stream that asks for it, with the rights of its user.
const (
	// clientsEvery is how often that happens at most, unless users or roles change.
	clientsEvery = 5 * time.Second
	// leasesLimit is how long the leader may take to describe the leases.
	leasesLimit = 3 * time.Second

	// A gathering is paid for with a pause, some hundred times as long as the work. So a page costs less than 1 % of a core.
	pausePerGathering = time.Second
	pausePerLease     = 200 * time.Millisecond // that is described
	pausePerListed    = 5 * time.Millisecond   // a lease that is only counted, or a watched range
	pausePerByte      = 10 * time.Microsecond  // of the event
	// advance is how many pauses may be owed, so that a change of rights shows at once.
	advance = 2
)

// clients builds the event of that name.
type clients uiapi.RawClients

func (c *clients) part(name string, content any, err error) json.RawMessage {
	switch {
	case err == nil:
		return encode(content)
	case status.Code(err) == codes.PermissionDenied:
		return nil
	case status.Code(err) == codes.DeadlineExceeded:
		err = rpctypes.ErrGRPCTimeout
	}
	c.Problems[name] = problemOf(err).Message
	return encode(nil)
}

// followClients sends events until ctx ends. It may wait for other members, so it is not the stream's own goroutine.
func (u *UI) followClients(ctx context.Context, events chan<- []byte) {
	var paid time.Time // when the pauses for all gatherings are over
	for {
		users := u.Member.UsersChange()
		event, pause := u.gatherClients(ctx)
		paid = later(paid, time.Now()).Add(pause)
		if !isClosed(users) { // or it was gathered with rights that may be gone
			select {
			case events <- event:
			case <-users:
			case <-ctx.Done():
			}
		}
		select {
		case <-time.After(max(time.Until(paid), clientsEvery)):
		case <-users:
			select {
			case <-time.After(time.Until(paid) - advance*pause):
			case <-ctx.Done():
			}
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// gatherClients returns an event, and the pause that pays for it.
func (u *UI) gatherClients(ctx context.Context) (event []byte, pause time.Duration) {
	c := clients{Problems: make(map[string]string)}
	var busiest []uiapi.BusyPrefix
	var watches []Watch
	var slow []uiapi.SlowRequest
	deciding, cancel := context.WithTimeout(ctx, clusterstatus.Timeout) // a refusal needs a majority
	defer cancel()
	err := u.MaySeeAll(deciding)
	root := err == nil
	if root {
		busiest, watches, slow = u.busiest(ctx), u.Watches(), u.slowRequests()
	}
	c.Busiest, c.Watches = c.part("busiest", busiest, err), c.part("watches", watches, err)
	c.Slow = c.part("slow", slow, err)

	l, err := u.leasesInTime(ctx)
	if root {
		u.nameHolders(ctx, l.Queues)
	}
	c.Leases = c.part("leases", l, err)

	event = encode(c)
	listed := l.More
	for _, w := range watches {
		listed += len(w.Ranges)
	}
	return event, pausePerGathering + time.Duration(len(l.Leases))*pausePerLease + time.Duration(listed)*pausePerListed +
		time.Duration(len(event))*pausePerByte
}

// leasesInTime does not keep the other parts waiting for a leader, who alone knows how long leases last.
func (u *UI) leasesInTime(ctx context.Context) (uiapi.Leases, error) {
	if u.Member.Status().Leader == 0 {
		return uiapi.Leases{}, rpctypes.ErrGRPCNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, leasesLimit)
	defer cancel()
	return u.describeLeases(ctx)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
