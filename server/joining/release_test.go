package joining

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// releasedMember responds to a ping with its ID, which is 0 in releases before 0.4.0.
type releasedMember struct {
	peerpb.UnimplementedPeerServer
	id         uint64
	introduced atomic.Bool
}

func (m *releasedMember) Ping(context.Context, *peerpb.PingRequest) (*peerpb.PingResponse, error) {
	return &peerpb.PingResponse{Member: m.id}, nil
}

func (m *releasedMember) Introduce(context.Context, *peerpb.IntroduceRequest) (*peerpb.IntroduceResponse, error) {
	m.introduced.Store(true)
	return &peerpb.IntroduceResponse{Cluster: 7}, nil
}

func joinerOf(t *testing.T, m *releasedMember) *Newcomer {
	url := serve(t, func(s *grpc.Server) { peerpb.RegisterPeerServer(s, m) })
	return &Newcomer{URLs: []string{"http://127.0.0.1:1"}, Members: []string{url}, Peer: transport.NewNewcomer(nil), Logger: hclog.NewNullLogger()}
}

func TestOldClusterIsNotJoined(t *testing.T) {
	old := &releasedMember{}
	n := joinerOf(t, old)
	_, err := n.Find(t.Context())
	if !errors.As(err, new(*Refused)) || !strings.Contains(err.Error(), transport.UpgradeStep) || old.introduced.Load() {
		t.Errorf("0.3.1: got %v, want a refusal with the upgrade step; the member got Introduce: %t", err, old.introduced.Load())
	}
	// A start must still find an old cluster, or it could bootstrap a second one beside it.
	if _, found := n.Survey(t.Context(), func(Cluster) bool { return true }); !found {
		t.Error("the survey has not found the old cluster")
	}
	if c, err := joinerOf(t, &releasedMember{id: 1}).Find(t.Context()); err != nil || c.ID != 7 {
		t.Errorf("0.5.0: %+v, %v", c, err)
	}
}
