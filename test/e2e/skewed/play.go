package skewed

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// A Result describes what a history has done.
type Result struct {
	Succeeded int
	Failed    map[string]int // by message
	// Newest is the revision after the history. Busiest is the revision of the transaction in which most deletes had an effect, or 0.
	Newest, Busiest int64
}

type player struct {
	client *clientv3.Client

	mu          sync.Mutex
	result      Result
	mostDeletes int
}

// Play sends a history to one member, and returns when the data changes no more.
func (h History) Play(ctx context.Context, client *clientv3.Client) (Result, error) {
	p := &player{client: client, result: Result{Failed: map[string]int{}}}
	for _, b := range h.bursts {
		if err := p.play(ctx, b); err != nil {
			return p.result, fmt.Errorf("%s: %w", b.shape, err)
		}
	}
	err := p.settle(ctx)
	for mayBeSlow(err) {
		err = p.settle(ctx)
	}
	return p.result, err
}

func (p *player) play(ctx context.Context, b burst) error {
	for _, request := range b.setup {
		if err := p.record(p.send(ctx, request)); err != nil {
			return err
		}
	}
	clients, ctx := errgroup.WithContext(ctx)
	clients.SetLimit(b.clients)
	for i := 0; i < b.count && ctx.Err() == nil; i++ {
		clients.Go(func() error { return p.record(p.send(ctx, b.request(i))) })
	}
	return clients.Wait()
}

func (p *player) send(ctx context.Context, request proto.Message) (proto.Message, error) {
	conn, anySize := p.client.ActiveConnection(), grpc.MaxCallRecvMsgSize(math.MaxInt32)
	switch r := request.(type) {
	case *pb.PutRequest:
		return pb.NewKVClient(conn).Put(ctx, r, anySize)
	case *pb.TxnRequest:
		return pb.NewKVClient(conn).Txn(ctx, r, anySize)
	case *pb.LeaseGrantRequest:
		return pb.NewLeaseClient(conn).LeaseGrant(ctx, r)
	case *pb.AuthUserAddRequest:
		return pb.NewAuthClient(conn).UserAdd(ctx, r)
	case *pb.AuthUserGrantRoleRequest:
		return pb.NewAuthClient(conn).UserGrantRole(ctx, r)
	case *pb.AuthRoleAddRequest:
		return pb.NewAuthClient(conn).RoleAdd(ctx, r)
	case *pb.AuthRoleGrantPermissionRequest:
		return pb.NewAuthClient(conn).RoleGrantPermission(ctx, r)
	}
	return nil, fmt.Errorf("unknown request %T", request)
}

// record counts a response, and returns its error unless a working member may send it.
func (p *player) record(response proto.Message, err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	gone := errors.Is(err, rpctypes.ErrGRPCKeyNotFound) || errors.Is(err, rpctypes.ErrGRPCLeaseNotFound) // deleted, or expired
	atLimit := status.Code(err) == codes.ResourceExhausted || hasPrefix(err, rpctypes.ErrTooManyRequests)
	if gone || atLimit || mayBeSlow(err) {
		p.result.Failed[status.Convert(err).Message()]++
		return nil
	}
	if err != nil {
		return err
	}
	p.result.Succeeded++
	if txn, ok := response.(*pb.TxnResponse); ok && effectiveDeletes(txn) > p.mostDeletes {
		p.mostDeletes, p.result.Busiest = effectiveDeletes(txn), txn.Header.Revision
	}
	return nil
}

// mayBeSlow reports whether the server's request timeout has passed, which a busy machine explains.
func mayBeSlow(err error) bool { return hasPrefix(err, rpctypes.ErrTimeout) }

func hasPrefix(err, prefix error) bool {
	return strings.HasPrefix(status.Convert(err).Message(), prefix.Error())
}

func effectiveDeletes(txn *pb.TxnResponse) (count int) {
	for _, r := range txn.GetResponses() {
		count += int(min(r.GetResponseDeleteRange().GetDeleted(), 1)) + effectiveDeletes(r.GetResponseTxn())
	}
	return count
}

// settle waits for the expiry of all short leases, and then sends a write, which follows all writes that have timed out.
func (p *player) settle(ctx context.Context) error {
	all, err := p.client.Leases(ctx)
	if err != nil {
		return err
	}
	for _, lease := range all.Leases {
		for poll := time.Tick(50 * time.Millisecond); ; <-poll { // a lease without keys expires without an event
			r, err := p.client.TimeToLive(ctx, lease.ID)
			if err != nil {
				return err
			}
			if r.GrantedTTL == 0 || r.GrantedTTL >= lastingTTL {
				break
			}
		}
	}
	last, err := p.client.Put(ctx, "last", "")
	if err == nil {
		p.result.Newest = last.Header.Revision
	}
	return err
}
