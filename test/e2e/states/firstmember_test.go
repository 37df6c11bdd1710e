package states

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// noQuorumLine is logged each time that a starting member's own read has timed out.
const noQuorumLine = "not part of a working quorum yet"

// whileAlone makes calls on the first member, and starts the others when the request timeout has passed.
func whileAlone(t *testing.T, c *cluster.Cluster, calls map[string]func(context.Context, *grpc.ClientConn) error) {
	c.Nodes[0].Start()
	conn, err := dial(c.Nodes[0].ClientAddr, grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	testkit.Must(t, err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	results := map[string]chan error{}
	for name, call := range calls {
		result := make(chan error, 1)
		results[name] = result
		go func() { result <- call(ctx, conn) }()
	}
	c.Nodes[0].AwaitLogs(noQuorumLine, 2, testkit.Timeout)
	c.Nodes[1].Start()
	c.Nodes[2].Start()
	for name, result := range results {
		if err := <-result; err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFirstMemberListHasAClientURL(t *testing.T) {
	requireSuite(t)
	t.Parallel()
	list := func(linearizable bool) func(context.Context, *grpc.ClientConn) error {
		return func(ctx context.Context, conn *grpc.ClientConn) error {
			r, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: linearizable})
			if err == nil && !slices.ContainsFunc(r.Members, func(m *pb.Member) bool { return len(m.ClientURLs) > 0 }) {
				return errors.New("no member has a client URL")
			}
			return err
		}
	}
	c := cluster.New(t, cluster.Config{Program: cluster.QuorumKV(t), InMemory: true})
	whileAlone(t, c, map[string]func(context.Context, *grpc.ClientConn) error{"linearizable": list(true), "serializable": list(false)})
}

func TestFirstMemberAfterAnOutage(t *testing.T) {
	requireSuite(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), InMemory: true})
	c.KillAll()
	whileAlone(t, c, map[string]func(context.Context, *grpc.ClientConn) error{
		"a patient put": func(ctx context.Context, conn *grpc.ClientConn) error {
			return succeeds(pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: key}))
		},
		"a snapshot without a quorum": func(ctx context.Context, conn *grpc.ClientConn) error {
			snapshot, err := pb.NewMaintenanceClient(conn).Snapshot(ctx, &pb.SnapshotRequest{})
			for err == nil {
				_, err = snapshot.Recv()
			}
			if !errors.Is(err, io.EOF) {
				return err
			}
			status, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
			if status.GetLeader() != 0 {
				return errors.New("the snapshot has waited for the other members")
			}
			return err
		},
	})
}
