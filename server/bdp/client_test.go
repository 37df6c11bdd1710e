package bdp

import (
	"bytes"
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
)

const roundTrip = 10 * time.Millisecond

// TestGoClient runs gRPC's own client over a slow link, on the test's own clock. It also fails if a later gRPC sends another ping.
func TestGoClient(t *testing.T) {
	plainPings, plainTime := smallThenLarge(t, func(l net.Listener) net.Listener { return l })
	pings, took := smallThenLarge(t, Listener)
	t.Logf("%d pings instead of %d; the large answer took %v instead of %v", pings, plainPings, took, plainTime)
	if pings == 0 || pings > plainPings/10 {
		t.Error("small calls are not spared nine of ten pings")
	}
	if took > 2*plainTime { // with its first window it would take five times as long
		t.Error("the client widens its window too late")
	}
}

// smallThenLarge returns how many pings 200 small calls take, and how long an answer of 3 MiB takes behind them.
func smallThenLarge(t *testing.T, wrap func(net.Listener) net.Listener) (pings int, took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		l := bufconn.Listen(8 << 20)
		s := grpc.NewServer(grpc.StaticStreamWindowSize(1 << 20))
		pb.RegisterKVServer(s, sized{})
		go s.Serve(wrap(l))
		defer s.Stop()
		sent := &tape{}
		cc, err := grpc.NewClient("passthrough:///member", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				c, err := l.DialContext(ctx)
				sent.Conn = &distant{Conn: c}
				return sent, err
			}))
		if err != nil {
			t.Fatal(err)
		}
		get := func(size int64) {
			if _, err := pb.NewKVClient(cc).Range(t.Context(), &pb.RangeRequest{Limit: size}); err != nil {
				t.Error(err)
			}
		}
		for range 200 {
			get(100)
		}
		pings = bytes.Count(sent.bytes(), answer[headerBytes:])
		begin := time.Now()
		get(3 << 20)
		took = time.Since(begin)
		cc.Close()
		time.Sleep(2 * roundTrip) // what is on the link arrives
	})
	return pings, took
}

// sized answers with a value that has as many bytes as the limit says.
type sized struct{ pb.UnimplementedKVServer }

func (sized) Range(_ context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{Kvs: []*mvccpb.KeyValue{{Value: make([]byte, r.Limit)}}}, nil
}

// distant delivers what is written a round trip later, in order.
type distant struct {
	net.Conn
	last chan struct{} // closed when the last write is delivered
}

func (d *distant) Write(p []byte) (int, error) {
	data, before, done := bytes.Clone(p), d.last, make(chan struct{})
	d.last = done
	time.AfterFunc(roundTrip, func() {
		defer close(done)
		if before != nil {
			<-before
		}
		_, _ = d.Conn.Write(data) // the client notices a broken link when it reads
	})
	return len(p), nil
}
