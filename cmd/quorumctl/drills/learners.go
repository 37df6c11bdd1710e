package drills

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
)

// withoutEtcdLearners leaves the learners of an etcd cluster out of the members and the endpoints, with a note for each. They serve only the
// status and serializable reads, so they cannot carry the load.
func withoutEtcdLearners(ctx context.Context, s connection.Settings, members []*pb.Member) (connection.Settings, []*pb.Member, []string) {
	isLearner := (*pb.Member).GetIsLearner
	if !slices.ContainsFunc(members, isLearner) || !isEtcd(ctx, s) {
		return s, members, nil
	}
	var notes []string
	for _, m := range members {
		if m.IsLearner {
			notes = append(notes, fmt.Sprintf("The learner %s was left out, because etcd's learners serve no writes.", cmp.Or(m.Name, display.ID(m.ID))))
		}
	}
	voters := slices.DeleteFunc(slices.Clone(members), isLearner)
	ids, _ := memberIDs(ctx, s, s.Spec.Endpoints) // identify reports the failures of the voters
	var endpoints []string
	for i, endpoint := range s.Spec.Endpoints {
		atLearner := func(m *pb.Member) bool {
			return m.IsLearner && (m.ID == ids[i] || slices.Contains(m.ClientURLs, endpoint))
		}
		if !slices.ContainsFunc(members, atLearner) {
			endpoints = append(endpoints, endpoint)
		}
	}
	s.Spec.Endpoints = endpoints
	return s, voters, notes
}

// isEtcd reports whether the endpoints lack QuorumKV's own services.
func isEtcd(ctx context.Context, s connection.Settings) (etcd bool) {
	_ = s.Inspecting().Ask(ctx, s.Spec.Endpoints, func(ctx context.Context, c *connection.Session) error { // the preflight reports a failure
		_, err := diagrpc.Diagnose(ctx, c.ActiveConnection(), &diagrpc.DiagnoseRequest{Quick: true})
		etcd = status.Code(err) == codes.Unimplemented
		return nil
	})
	return etcd
}
