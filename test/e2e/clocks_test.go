package e2e

import (
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/drillpb"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// Every member accepts the tokens of every other member, although their wall clocks differ by more than the lifetime of a token.
func TestTokensWithWrongClocks(t *testing.T) {
	if cluster.Server(t).IsEtcd() {
		t.Skip("etcd has no drills")
	}
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Flags: []string{"--enable-drills", "--drills-token=" + doctorToken, "--bcrypt-cost=4"}})
	c.AwaitHealthy()
	ctx := metadata.AppendToOutgoingContext(t.Context(), drillpb.TokenKey, doctorToken)
	var members []*grpc.ClientConn
	for i, ahead := range []time.Duration{0, time.Hour, -time.Hour} {
		conn, err := grpc.NewClient(c.Nodes[i].ClientAddr, grpc.WithTransportCredentials(insecure.NewCredentials()))
		testkit.Must(t, err)
		defer conn.Close()
		members = append(members, conn)
		_, err = drillpb.NewDrillClient(conn).SetFaults(ctx, &drillpb.SetFaultsRequest{
			Rules: &drillpb.Rules{WallNs: int64(ahead)}, TtlNs: int64(time.Hour),
		})
		testkit.Must(t, err)
	}
	admin := c.Client(0)
	_, err := admin.UserAdd(ctx, "root", "pw")
	testkit.Must(t, err)
	_, err = admin.UserGrantRole(ctx, "root", "root")
	testkit.Must(t, err)
	_, err = admin.AuthEnable(ctx)
	testkit.Must(t, err)

	for i, issuer := range members {
		login, err := pb.NewAuthClient(issuer).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: "pw"})
		testkit.Must(t, err)
		withToken := metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, login.Token)
		for j, checker := range members {
			// A member notices with its next ping that a clock has been set.
			testkit.Eventually(t, c.Nodes[j].Name+" accepts the token of "+c.Nodes[i].Name, func() bool {
				_, err := pb.NewKVClient(checker).Range(withToken, &pb.RangeRequest{Key: []byte("a")})
				return err == nil
			})
		}
	}
}
