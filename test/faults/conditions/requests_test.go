package conditions

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// attempts lets a request survive an election, which poor conditions can cause in either system at any time.
const attempts = 4

// request sends a request as an ordinary application does. It tries again after a timeout or a change of leader, but not after a refusal.
func (s *system) request(ctx context.Context, what string, send func(context.Context) error) error {
	for attempt := 1; ; attempt++ {
		err := s.attempt(ctx, send)
		if err == nil {
			return nil
		}
		if attempt == attempts || !transient(err) || testbed.Sleep(ctx, s.Election) != nil {
			return fmt.Errorf("%s, attempt %d: %w", what, attempt, err)
		}
		s.retries.Add(1)
	}
}

// await repeats a request after any error, until the step's deadline or until a member exits.
func (s *system) await(ctx context.Context, what string, send func(context.Context) error) error {
	for {
		err := s.attempt(ctx, send)
		if err == nil {
			return nil
		}
		if s.exited() != nil || testbed.Sleep(ctx, 250*time.Millisecond) != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
	}
}

func (s *system) attempt(ctx context.Context, send func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.requestTimeout)
	defer cancel()
	return send(ctx)
}

func transient(err error) bool {
	code := status.Code(err)
	if etcdErr, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		code = etcdErr.Code()
	}
	// etcd reports some timeouts and dropped proposals with the code Unknown.
	return code == codes.Unavailable || code == codes.DeadlineExceeded ||
		strings.Contains(err.Error(), context.DeadlineExceeded.Error()) || strings.Contains(err.Error(), "raft proposal dropped")
}

func (s *system) put(ctx context.Context, client *clientv3.Client, key, value string, options ...clientv3.OpOption) error {
	return s.request(ctx, "put "+key, func(ctx context.Context) error {
		_, err := client.Put(ctx, key, value, options...)
		return err
	})
}

func (s *system) get(ctx context.Context, member int, key string, options ...clientv3.OpOption) (r *clientv3.GetResponse, err error) {
	err = s.request(ctx, "get "+key+" on "+s.name(member), func(ctx context.Context) error {
		r, err = s.each[member].Get(ctx, key, options...)
		return err
	})
	return r, err
}

// parallel calls f for 0 to count-1, with a concurrency limit, and stops at the first error.
func parallel(ctx context.Context, count, limit int, f func(ctx context.Context, i int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(limit)
	for i := range count {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("%d of %d requests were sent: %w", i, count, err)
			}
			return f(ctx, i)
		})
	}
	return group.Wait()
}

// value returns incompressible bytes that depend only on the arguments.
func value(number, size int) string {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(number), byte(number >> 8)}).Read(b)
	return string(b)
}
