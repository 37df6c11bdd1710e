package port

import (
	"net"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

// connectPeers opens connections to the peer port of a member with that many descriptors, and returns the first refusal.
func connectPeers(t *testing.T, descriptors, connections int) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	share, _ := ShareOut(descriptors)
	d := &Doors{Places: NewPlaces(share, "peer", prometheus.NewRegistry()), Logger: hclog.NewNullLogger()}
	g := grpc.NewServer()
	healthpb.RegisterHealthServer(g, health.NewServer())
	served := make(chan error, 1)
	go func() { served <- d.Serve(l, g.Serve, nil) }()
	defer func() {
		d.Shut()
		g.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}()
	for range connections {
		conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{}, grpc.WaitForReady(true)); err != nil {
			return err
		}
	}
	return nil
}

// A cluster has up to 64 members, whatever --max-learners is, and each keeps three connections to every other.
func TestLargestClusterFitsThePeerPort(t *testing.T) {
	const connections = 63*3 + 16 // some more for members that join or reconnect
	for _, descriptors := range []int{5120, 65_536} {
		if err := connectPeers(t, descriptors, connections); err != nil {
			t.Errorf("%d open files: %v", descriptors, err)
		}
	}
}

// The open file limit is named only if raising it would help.
func TestFullPeerPortNamesTheRemedy(t *testing.T) {
	for descriptors, want := range map[int]string{
		1024:   "too many connections: this member's open file limit (ulimit -n) allows 48 on its peer port, enough for 17 members",
		20_000: "too many connections: the peer port's limit of 240 is reached",
	} {
		err := connectPeers(t, descriptors, 241)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "ulimit") != strings.Contains(want, "ulimit") {
			t.Errorf("%d open files: %v", descriptors, err)
		}
	}
}
