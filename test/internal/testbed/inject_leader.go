package testbed

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

const (
	// transferLimit is how long an operator tries to move the leadership. Other faults can make that impossible.
	transferLimit   = 20 * time.Second
	transferAttempt = 2 * time.Second
	// tenure is how long a member leads before it is restarted.
	tenure = time.Second
)

func moveLeader(m *Member, _ Step) func() {
	return inBackground(func(ctx context.Context) { makeLeader(ctx, m) })
}

func restartAsLeader(m *Member, step Step) func() {
	return inBackground(func(ctx context.Context) {
		for range step.Strength {
			if !makeLeader(ctx, m) || Sleep(ctx, tenure) != nil {
				return
			}
			restart(m)
		}
	})
}

// makeLeader reports whether m has become the leader.
func makeLeader(ctx context.Context, m *Member) bool {
	ctx, cancel := context.WithTimeout(ctx, transferLimit)
	defer cancel()
	for !requestLeadership(ctx, m) {
		if Sleep(ctx, heartbeatInterval) != nil {
			m.bed.t.Logf("the leadership could not be moved to %s of %s", m.Name, m.bed.Cluster.Program.Name)
			return false
		}
	}
	return true
}

// requestLeadership reports whether m leads. Otherwise it asks m's leader for a transfer.
func requestLeadership(ctx context.Context, m *Member) bool {
	ctx, cancel := context.WithTimeout(ctx, transferAttempt)
	defer cancel()
	status, err := maintenance(m).Status(ctx, &pb.StatusRequest{}, grpc.WaitForReady(true))
	if err != nil {
		return false
	}
	if status.Leader == m.ID {
		return true
	}
	if i := slices.IndexFunc(m.bed.Members, func(other *Member) bool { return other.ID == status.Leader }); i >= 0 {
		_, _ = maintenance(m.bed.Members[i]).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: m.ID}) // the next status shows the result
	}
	return false
}

// maintenance uses the open connection, whereas clientv3's Status dials for each call.
func maintenance(m *Member) pb.MaintenanceClient {
	return pb.NewMaintenanceClient(m.Client().ActiveConnection())
}
