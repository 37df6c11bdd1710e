package connection

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// condition is what an endpoint does with a request of its own, after one to all of them got no answer.
type condition int

const (
	mute       condition = iota // nothing comes back
	headless                    // it answers for itself, and knows no leader
	catchingUp                  // it knows a leader, and is not ready after its start
	stuck                       // it knows a leader, and cannot read through it
	answers                     // it serves reads that a majority agrees on
)

// condition asks one endpoint, within the time of ctx. A member that does not serve yet also gives its reason.
func (s Settings) condition(ctx context.Context, endpoint string) (_ condition, reason string) {
	s.Spec.Auth = nil // to be refused is an answer, too
	c, failed := s.Inspecting().Open([]string{endpoint})
	if failed != nil {
		return mute, ""
	}
	defer c.Close()
	// The client's own Status would retry until the deadline, and lose the reason. Only a response from a server has trailers.
	var trailer metadata.MD
	st, err := pb.NewMaintenanceClient(c.ActiveConnection()).Status(ctx, &pb.StatusRequest{}, grpc.WaitForReady(true), grpc.Trailer(&trailer))
	switch {
	case status.Code(err) == codes.Unavailable && len(trailer) > 0:
		return mute, status.Convert(err).Message()
	case isSilence(err):
		return mute, ""
	case err == nil && st.Leader == 0:
		return headless, ""
	case err == nil && apiext.IsCatchingUp(st.Errors):
		return catchingUp, ""
	}
	if _, err := c.Get(ctx, "health"); isSilence(err) || errors.Is(err, rpctypes.ErrTimeout) || errors.Is(err, rpctypes.ErrNoLeader) {
		return stuck, ""
	}
	return answers, ""
}

func isSilence(err error) bool {
	code := status.Code(err)
	return errors.Is(err, context.DeadlineExceeded) || code == codes.DeadlineExceeded || code == codes.Unavailable
}

// summary says what the endpoints that answer mean for the request that failed, or nothing if there are none.
func (r reach) summary(conditions []condition) string {
	var well, others []string
	for i, c := range conditions {
		if c == answers {
			well = append(well, r.endpoints[i])
		} else {
			others = append(others, r.endpoints[i])
		}
	}
	switch {
	case len(well) == 0:
		return ""
	case len(others) == 0:
		return fmt.Sprintf("%s now; try again, and raise %s if the error persists", Answering(well), r.limit)
	default:
		return fmt.Sprintf("%s; to skip the other endpoints, try again with --endpoints %s", Answering(well), strings.Join(well, ","))
	}
}

// Answering says that these endpoints answer.
func Answering(endpoints []string) string {
	if len(endpoints) == 1 {
		return endpoints[0] + " responds"
	}
	last := len(endpoints) - 1
	return strings.Join(endpoints[:last], ", ") + " and " + endpoints[last] + " respond"
}
