// Package admin is the client's side of the call with which drills set faults in a running member.
package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/server/drillpb"
)

// TokenHint says where the drill token is.
const TokenHint = "for `quorumkv cluster`, run `. cluster.quorumkv/env`; otherwise use the value of the member's --drills-token, or the token " +
	"that it logged at startup"

// What keeps a member from taking rules. The errors of this package match one of these, or say which rule is wrong.
var (
	ErrDisabled = errors.New("the member was started without --enable-drills; restart it with --enable-drills, and the same --drills-token " +
		"on all members; without that flag, and on etcd, use --inject or the drill observe; for a temporary cluster, use --local 3")
	ErrToken       = errors.New("the member rejected the drill token: " + TokenHint + "; separate the tokens of several members by spaces")
	ErrUnreachable = errors.New("the member is unreachable")
)

// SetFaults replaces the faults of the member at the other end of conn by rules that end by themselves after ttl. Rules
// without a fault heal it, whatever ttl is. Errors do not name the member: the caller knows its name.
func SetFaults(ctx context.Context, conn grpc.ClientConnInterface, token string, rules fault.Rules, ttl time.Duration) error {
	ctx = metadata.AppendToOutgoingContext(ctx, drillpb.TokenKey, token)
	_, err := drillpb.NewDrillClient(conn).SetFaults(ctx, &drillpb.SetFaultsRequest{
		Rules: drillpb.FromRules(rules), TtlNs: int64(ttl),
	})
	return explain(err)
}

// ComingChange says which change of the cluster's members is under way or comes by itself, "" if there is none. Builds that do not know
// the call are none that change members.
func ComingChange(ctx context.Context, conn grpc.ClientConnInterface, token string) (string, error) {
	ctx = metadata.AppendToOutgoingContext(ctx, drillpb.TokenKey, token)
	r, err := drillpb.NewDrillClient(conn).GetComingChange(ctx, &drillpb.GetComingChangeRequest{})
	if status.Code(err) == codes.Unimplemented {
		return "", nil
	}
	return r.GetWhat(), explain(err)
}

func explain(err error) error {
	if err == nil {
		return nil
	}
	s := status.Convert(err)
	switch s.Code() {
	case codes.Unimplemented:
		return ErrDisabled
	case codes.PermissionDenied:
		return ErrToken
	case codes.Unavailable:
		return fmt.Errorf("%w: %s", ErrUnreachable, s.Message())
	case codes.DeadlineExceeded:
		return fmt.Errorf("%w: the request timed out", ErrUnreachable)
	case codes.Canceled:
		return context.Canceled
	}
	return fmt.Errorf("the member rejected the fault rules: %s", strings.TrimPrefix(s.Message(), "quorumkv: "))
}
