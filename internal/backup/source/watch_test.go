package source

import (
	"net"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// bulkServer has the revisions 2 to 4. Revision 3 has ten events of 1 kB, and the others have one.
type bulkServer struct {
	pb.UnimplementedWatchServer
	requests chan *pb.WatchCreateRequest
}

func (s bulkServer) Watch(stream pb.Watch_WatchServer) error {
	r, err := stream.Recv()
	if err != nil {
		return err
	}
	create := r.GetCreateRequest()
	s.requests <- create
	responses := []*pb.WatchResponse{{Created: true}}
	for revision := create.StartRevision; revision <= 4; revision++ {
		events := []*mvccpb.Event{{Kv: &mvccpb.KeyValue{ModRevision: revision, Value: make([]byte, 1000)}}}
		if revision == 3 {
			events = slices.Repeat(events, 10)
		}
		for create.Fragment && len(events) > 1 {
			responses, events = append(responses, &pb.WatchResponse{Events: events[:1], Fragment: true}), events[1:]
		}
		responses = append(responses, &pb.WatchResponse{Events: events})
	}
	for _, response := range responses {
		if err := stream.Send(response); err != nil {
			return err
		}
	}
	<-stream.Context().Done()
	return nil
}

func TestFragmentsOnlyWhenNeeded(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, watches := grpc.NewServer(), bulkServer{requests: make(chan *pb.WatchCreateRequest, 10)}
	pb.RegisterWatchServer(server, watches)
	go server.Serve(listener)
	defer server.Stop()
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	for limit, wantWatches := range map[int]int{wholeResponseBytes: 1, 5000: 2} {
		s := New(conn)
		s.wholeBytes = limit
		next, err := s.Follow(t.Context(), 2, false)
		if err != nil {
			t.Fatal(err)
		}
		for i, events := range []int{1, 10, 1} {
			if r, err := next(); err != nil || r.Number != int64(2+i) || len(r.Events) != events {
				t.Fatalf("limit %d: revision %d with %d events, %v; want revision %d", limit, r.Number, len(r.Events), err, 2+i)
			}
		}
		if len(watches.requests) != wantWatches {
			t.Fatalf("limit %d: %d watches", limit, len(watches.requests))
		}
		for i := range wantWatches {
			if r := <-watches.requests; r.Fragment != (i == 1) || r.StartRevision != int64(2+i) {
				t.Errorf("limit %d: watch %d is %v", limit, i+1, r)
			}
		}
	}
}
