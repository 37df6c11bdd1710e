package differential

import (
	"context"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestMaintenanceCalls compares what etcd and QuorumKV say to calls that prepare an upkeep.
func TestMaintenanceCalls(t *testing.T) {
	sides := []*processes{
		start(t, cluster.Config{Nodes: 1, Program: cluster.Etcd(t), Flags: etcdFlags}),
		start(t, cluster.Config{Nodes: 1}),
	}
	for _, s := range sides {
		awaitVersion(t, s)
	}
	validate, enable, cancel := pb.DowngradeRequest_VALIDATE, pb.DowngradeRequest_ENABLE, pb.DowngradeRequest_CANCEL
	for _, c := range []struct {
		name    string
		request any
		differs string // the answer of QuorumKV, where it is another
	}{
		{name: "defragment", request: &pb.DefragmentRequest{}},
		{name: "cancel what is not there", request: &pb.DowngradeRequest{Action: cancel}},
		{name: "cancel, with a version", request: &pb.DowngradeRequest{Action: cancel, Version: "x"}},
		{name: "to this version", request: &pb.DowngradeRequest{Action: validate, Version: "3.7"}},
		{name: "to a later one", request: &pb.DowngradeRequest{Action: validate, Version: "3.8.0"}},
		{name: "two back", request: &pb.DowngradeRequest{Action: validate, Version: "3.5"}},
		{name: "another major one", request: &pb.DowngradeRequest{Action: enable, Version: "2.6"}},
		{name: "patch", request: &pb.DowngradeRequest{Action: enable, Version: "3.5.21"}},
		{name: "three parts and more", request: &pb.DowngradeRequest{Action: validate, Version: "3.5.0-rc.1+x"}},
		{name: "no version", request: &pb.DowngradeRequest{Action: validate}},
		{name: "one part", request: &pb.DowngradeRequest{Action: enable, Version: "3"}},
		{name: "four parts", request: &pb.DowngradeRequest{Action: enable, Version: "3.6.0.1"}},
		{name: "with a v", request: &pb.DowngradeRequest{Action: validate, Version: "v3.6"}},
		{name: "words", request: &pb.DowngradeRequest{Action: validate, Version: "older"}},
		{name: "unknown action", request: &pb.DowngradeRequest{Action: 7, Version: "3.6"}},
		// No older version reads the files of QuorumKV.
		{"one back", &pb.DowngradeRequest{Action: validate, Version: "3.6"}, "InvalidArgument: etcdserver: invalid downgrade target version"},
		{"one back, at once", &pb.DowngradeRequest{Action: enable, Version: "3.6.1"},
			"InvalidArgument: etcdserver: invalid downgrade target version"},
	} {
		var answers [2]answer
		for i, s := range sides {
			answers[i] = maintain(t.Context(), s.endpoints[0][0].Maintenance, c.request)
		}
		same := gocmp.Diff(answers[0], answers[1], gocmp.AllowUnexported(answer{}), protocmp.Transform()) == ""
		if same == (c.differs != "") || c.differs != "" && answers[1].failure != c.differs {
			t.Errorf("%s\netcd     %+v\nquorumkv %+v", c.name, answers[0], answers[1])
		}
	}
}

// awaitVersion waits until the cluster has agreed on a version, which etcd does some seconds after its start and does not announce.
func awaitVersion(t *testing.T, p *processes) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ticks := time.NewTicker(10 * time.Millisecond)
	defer ticks.Stop()
	for {
		body, err := p.Nodes[0].Get("/version")
		if err == nil && strings.Contains(body, `"etcdcluster":"3.7.`) {
			return
		}
		select {
		case <-ticks.C:
		case <-ctx.Done():
			t.Fatalf("%s still says %s, %v", p.Nodes[0].Name, body, err)
		}
	}
}

// maintain sends a request. Headers are dropped: etcd fills none for Defragment.
func maintain(ctx context.Context, m pb.MaintenanceClient, request any) answer {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var a answer
	var err error
	switch r := request.(type) {
	case *pb.DefragmentRequest:
		_, err = m.Defragment(ctx, r)
	case *pb.DowngradeRequest:
		var response *pb.DowngradeResponse
		if response, err = m.Downgrade(ctx, r); err == nil {
			response.Header = nil
			a.message = response
		}
	}
	if err != nil {
		a.failure = status.Code(err).String() + ": " + status.Convert(err).Message()
	}
	return a
}
