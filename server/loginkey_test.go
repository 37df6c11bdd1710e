package server

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// publishingNode calls a function before it replicates a member's token key.
type publishingNode struct {
	*soloNode
	before func() error
}

func (n publishingNode) ProposeOwn(ctx context.Context, request []byte) error {
	return errors.Join(n.before(), n.soloNode.ProposeOwn(ctx, request))
}

// The first login after a restart waits until the member's new token key is replicated. A password that is set during that wait must not
// leave the client with an invalid token, which would end its watches.
func TestPasswordIsSetDuringTheFirstLogin(t *testing.T) {
	for _, c := range []struct {
		name, sent, set string
		want            error
		publishes       bool
	}{
		{name: "same password", sent: "ann", set: "ann", publishes: true},
		{name: "new password", sent: "ann", set: "new", want: rpctypes.ErrGRPCAuthFailed, publishes: true},
		{name: "wrong password", sent: "wrong", set: "ann", want: rpctypes.ErrGRPCAuthFailed},
	} {
		t.Run(c.name, func(t *testing.T) {
			n, e := serveUsers(t)
			ctx, root := testContext(t), e.as(t, "root")
			var published atomic.Bool
			setPassword := func() error {
				published.Store(true)
				_, err := root.UserChangePassword(ctx, "ann", c.set)
				return err
			}
			cfg := testConfig()
			cfg.tokens = simpleTokens(t, n, testMember)
			restarted := serve(t, publishingNode{n, setPassword}, cfg).dial(t)

			r, err := pb.NewAuthClient(restarted).Authenticate(ctx, &pb.AuthenticateRequest{Name: "ann", Password: c.sent})
			if !errors.Is(err, c.want) || published.Load() != c.publishes {
				t.Fatalf("login: error %v, key published %t; want %v, %t", err, published.Load(), c.want, c.publishes)
			}
			if err == nil {
				_, err = pb.NewKVClient(restarted).Range(showing(t, r.Token), &pb.RangeRequest{Key: []byte("/ann/x")})
				testkit.Must(t, err)
			}
		})
	}
}
