package server

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/server/v3electionpb"
	"github.com/quorumkv/quorumkv/server/v3lockpb"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// These tests run on a simulated clock, so their durations are exact.

// slowNode takes a while for each write and renewal.
type slowNode struct {
	*soloNode
	delay time.Duration
}

func (n *slowNode) Propose(ctx context.Context, r *pb.InternalRaftRequest) (apply.Response, error) {
	select {
	case <-time.After(n.delay):
		return n.soloNode.Propose(ctx, r)
	case <-ctx.Done():
		return apply.Response{}, ctx.Err()
	}
}

func (n *slowNode) RenewLease(id int64, failFast bool, done func(int64, error)) {
	time.AfterFunc(n.delay, func() { n.soloNode.RenewLease(id, failFast, done) })
}

// stopRig is a member that is about to stop, with its clients.
type stopRig struct {
	*edge
	t        *testing.T
	node     *slowNode
	listener port.Local
	conn     *grpc.ClientConn
	kv       pb.KVClient
}

// withoutQuorum is the surroundings of a member whose peers do not respond.
type withoutQuorum struct{ noPeers }

func (withoutQuorum) reachesQuorum() bool { return false }

func testStop(t *testing.T, name string, test func(*testing.T, *stopRig)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := &stopRig{t: t, node: &slowNode{soloNode: newSoloNode(t)}}
			r.node.change(func(s *raftnode.Status) { s.Leader = 2 })
			cfg := redirectConfig()
			cfg.surroundings = withoutQuorum{} // which matters only to a member that follows no leader
			r.edge, r.listener, r.conn = serveInMemory(t, r.node, cfg)
			r.kv = pb.NewKVClient(r.conn)
			test(t, r)
		})
	})
}

// beginStop stops the member once the calls have arrived. The function that it returns waits for the end, and checks the duration.
func (r *stopRig) beginStop() (endsWithin func(time.Duration)) {
	synctest.Wait()
	took := make(chan time.Duration, 1)
	go func() {
		start := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), r.api.cfg.requestTimeout())
		defer cancel()
		r.port.Shutdown(ctx)
		took <- time.Since(start)
	}()
	return func(limit time.Duration) {
		r.t.Helper()
		if got := <-took; got > limit {
			r.t.Errorf("the stop took %v, want at most %v", got, limit)
		}
	}
}

func httpClientOf(t *testing.T, l port.Local) *http.Client {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return l.Dial(ctx) }}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

func (r *stopRig) post(path, body string) (*http.Response, error) {
	return httpClientOf(r.t, r.listener).Post("http://member"+path, "application/json", strings.NewReader(body))
}

func (r *stopRig) put() (any, error) {
	return r.kv.Put(r.t.Context(), &pb.PutRequest{Key: []byte("k")})
}

func (r *stopRig) grant() int64 {
	lease, err := pb.NewLeaseClient(r.conn).LeaseGrant(r.t.Context(), &pb.LeaseGrantRequest{TTL: 60})
	testkit.Must(r.t, err)
	return lease.ID
}

// storeMegabytes writes that many keys of 1 MB below "big/".
func (r *stopRig) storeMegabytes(count int) {
	for i := range count {
		_, err := r.kv.Put(r.t.Context(), &pb.PutRequest{Key: []byte{'b', 'i', 'g', '/', byte('a' + i)}, Value: make([]byte, 1<<20)})
		testkit.Must(r.t, err)
	}
}

// slowLink receives 1 MB in a second.
type slowLink struct{ net.Conn }

func (c slowLink) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	time.Sleep(time.Duration(n) * time.Second >> 20)
	return n, err
}

func inBackground[T any](call func() (T, error)) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := call()
		result <- err
	}()
	return result
}

func TestStopFinishesAcceptedCalls(t *testing.T) {
	const delay = 3 * time.Second
	for name, call := range map[string]func(*stopRig) (any, error){
		"put": (*stopRig).put,
		"free lock": func(r *stopRig) (any, error) {
			r.node.delay /= 2 // it makes two writes
			return v3lockpb.NewLockClient(r.conn).Lock(r.t.Context(), &v3lockpb.LockRequest{Name: []byte("l")})
		},
		"single renewal": func(r *stopRig) (any, error) {
			stream, err := pb.NewLeaseClient(r.conn).LeaseKeepAlive(r.t.Context())
			if err != nil {
				return nil, err
			}
			time.Sleep(renewalGrace / 2) // the stop begins between the stream's headers and its request
			if err := errors.Join(stream.Send(&pb.LeaseKeepAliveRequest{ID: 1}), stream.CloseSend()); err != nil {
				return nil, err
			}
			if _, err := stream.Recv(); err != nil {
				return nil, err
			}
			if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
				return nil, err
			}
			return nil, nil
		},
		"gateway": func(r *stopRig) (any, error) {
			resp, err := r.post("/v3/kv/put", `{"key":"aw=="}`)
			if err != nil {
				return nil, err
			}
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				return nil, errors.New(resp.Status)
			}
			return io.ReadAll(resp.Body)
		},
	} {
		testStop(t, name, func(t *testing.T, r *stopRig) {
			r.node.delay = delay
			result := inBackground(func() (any, error) { return call(r) })
			r.beginStop()(delay + time.Second)
			testkit.Must(t, <-result)
		})
	}
}

// The handler of a range has returned long before a slow client has the response.
func TestStopFinishesLargeResponses(t *testing.T) {
	all := &pb.RangeRequest{Key: []byte("big/"), RangeEnd: []byte("big0")}
	for name, call := range map[string]func(context.Context, *grpc.ClientConn) (any, error){
		"range": func(ctx context.Context, conn *grpc.ClientConn) (any, error) {
			return pb.NewKVClient(conn).Range(ctx, all)
		},
		"range stream": func(ctx context.Context, conn *grpc.ClientConn) (any, error) {
			stream, err := pb.NewKVClient(conn).RangeStream(ctx, all)
			if err != nil {
				return nil, err
			}
			return receive(stream)
		},
	} {
		testStop(t, name, func(t *testing.T, r *stopRig) {
			r.storeMegabytes(3)
			conn := dialInMemory(t, func(ctx context.Context) (net.Conn, error) {
				c, err := r.listener.Dial(ctx)
				return slowLink{c}, err
			})
			result := inBackground(func() (any, error) { return call(t.Context(), conn) })
			time.Sleep(time.Second)
			r.beginStop()(4 * time.Second)
			testkit.Must(t, <-result)
		})
	}
}

func TestStopEndsOpenEndedCallsAtOnce(t *testing.T) {
	testStop(t, "gRPC", func(t *testing.T, r *stopRig) {
		ctx, name := t.Context(), []byte("l")
		locks, elections := v3lockpb.NewLockClient(r.conn), v3electionpb.NewElectionClient(r.conn)
		_, err := locks.Lock(ctx, &v3lockpb.LockRequest{Name: name, Lease: r.grant()})
		testkit.Must(t, err)
		untilItEnds := func(stream grpc.ClientStream, err error) <-chan error {
			testkit.Must(t, err)
			return inBackground(func() (any, error) {
				for {
					if err := stream.RecvMsg(new(pb.DefragmentRequest)); err != nil { // a message without fields fits every response
						return nil, err
					}
				}
			})
		}
		waiter, candidate := r.grant(), r.grant()
		results := map[string]<-chan error{
			"lock": inBackground(func() (any, error) { return locks.Lock(ctx, &v3lockpb.LockRequest{Name: name, Lease: waiter}) }),
			"campaign": inBackground(func() (any, error) {
				return elections.Campaign(ctx, &v3electionpb.CampaignRequest{Name: name, Lease: candidate})
			}),
			"watch":      untilItEnds(watchOn(ctx, r.conn)),
			"observe":    untilItEnds(elections.Observe(ctx, &v3electionpb.LeaderRequest{Name: name})),
			"health":     untilItEnds(healthpb.NewHealthClient(r.conn).Watch(ctx, &healthpb.HealthCheckRequest{})),
			"keep-alive": untilItEnds(pb.NewLeaseClient(r.conn).LeaseKeepAlive(clientv3.WithRequireLeader(asGoClient(t)))),
		}
		r.beginStop()(5 * drainPoll)
		for call, result := range results {
			if err := <-result; !errors.Is(err, rpc.ErrStopping) || status.Code(err) != codes.Unavailable {
				t.Errorf("%s ended with %v", call, err)
			}
		}
		queue, err := apply.Range(r.node.View().KV, &pb.RangeRequest{Key: []byte("l/"), RangeEnd: []byte("l0")})
		if testkit.Must(t, err); queue.Count != 1 {
			t.Errorf("%d keys remain in the queue, want only the holder's", queue.Count)
		}
	})
	testStop(t, "keep-alive of another library", func(t *testing.T, r *stopRig) {
		stream, err := pb.NewLeaseClient(r.conn).LeaseKeepAlive(t.Context())
		testkit.Must(t, err)
		testkit.Must(t, renewOnce(stream, 1))
		r.beginStop()(idleLimit)
		_, err = stream.Recv()
		checkStatus(t, err, rpc.ErrStopping)
	})
	const createWatch = `{"create_request":{"key":"aw=="}}`
	testStop(t, "gateway", func(t *testing.T, r *stopRig) {
		resp, err := r.post("/v3/watch", createWatch)
		testkit.Must(t, err)
		defer resp.Body.Close()
		body := bufio.NewReader(resp.Body)
		_, err = body.ReadString('\n')
		testkit.Must(t, err)
		r.beginStop()(5 * drainPoll)
		if rest, err := io.ReadAll(body); len(rest) > 0 || !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("the stream ended with %q and %v, want a broken connection", rest, err)
		}
	})
	testStop(t, "WebSocket", func(t *testing.T, r *stopRig) {
		socket, _, err := websocket.Dial(t.Context(), "ws://member/v3/watch", &websocket.DialOptions{HTTPClient: httpClientOf(t, r.listener)})
		testkit.Must(t, err)
		defer socket.CloseNow()
		testkit.Must(t, socket.Write(t.Context(), websocket.MessageText, []byte(createWatch)))
		_, _, err = socket.Read(t.Context())
		testkit.Must(t, err)
		r.beginStop()(5 * drainPoll)
		if _, message, err := socket.Read(t.Context()); err == nil || websocket.CloseStatus(err) == websocket.StatusNormalClosure {
			t.Errorf("the stream ended with %q and %v, want a broken connection", message, err)
		}
	})
	testStop(t, "watch that is not read", func(t *testing.T, r *stopRig) {
		stream, err := pb.NewWatchClient(r.conn).Watch(t.Context())
		testkit.Must(t, err)
		request(t, stream, create(&pb.WatchCreateRequest{Key: []byte("big/"), RangeEnd: []byte("big0")}))
		synctest.Wait()
		r.storeMegabytes(20)
		if synctest.Wait(); r.api.responses.Reserved() == 0 {
			t.Fatal("the watch holds no events")
		}
		r.beginStop()(idleLimit + drainPoll)
	})
}

func TestStopGivesUpOnCalls(t *testing.T) {
	for name, tc := range map[string]struct {
		event func(*stopRig)
		limit time.Duration
	}{
		"request timeout":    {func(*stopRig) {}, 7 * time.Second},
		"failure or removal": {func(r *stopRig) { r.api.gate.Fail() }, idleLimit},
		"follower is alone":  {func(r *stopRig) { r.node.change(func(s *raftnode.Status) { s.Leader = 0 }) }, idleLimit},
		"leader is alone":    {func(r *stopRig) { r.node.change(func(s *raftnode.Status) { s.Leader = testMember }) }, idleLimit},
		"election fails": {func(r *stopRig) {
			r.api.surroundings = noPeers{}
			r.node.change(func(s *raftnode.Status) { s.Leader = 0 })
		}, 2200 * time.Millisecond},
	} {
		testStop(t, name, func(t *testing.T, r *stopRig) {
			r.node.delay = time.Hour
			result := inBackground(r.put)
			synctest.Wait()
			tc.event(r)
			r.beginStop()(tc.limit)
			if err := <-result; status.Code(err) != codes.Unavailable {
				t.Errorf("the put ended with %v", err)
			}
		})
	}
}

// HAProxy cuts its connections to a member whose check fails.
func TestProxyChecksPassUntilTheCallsHaveFinished(t *testing.T) {
	testStop(t, "metrics port", func(t *testing.T, r *stopRig) {
		l := port.NewLocal()
		served := inBackground(func() (any, error) { return nil, r.port.ServeMetrics(l) })
		r.node.delay = 2 * time.Second
		inBackground(r.put)
		endsWithin := r.beginStop()
		time.Sleep(time.Second)
		result := inBackground(r.put) // the ports close when the first put has finished
		time.Sleep(1500 * time.Millisecond)
		for path, passes := range map[string]bool{
			"/readyz/serving": true, "/readyz/serializable_read": true, "/livez": true, "/readyz": false, "/health": false,
		} {
			resp, err := httpClientOf(t, l).Get("http://member" + path)
			testkit.Must(t, err)
			if resp.Body.Close(); passes != (resp.StatusCode == http.StatusOK) {
				t.Errorf("%s: %s", path, resp.Status)
			}
		}
		endsWithin(4 * time.Second)
		testkit.Must(t, errors.Join(<-result, <-served))
	})
}

func TestStopBeforeCatchUpServesNoOldData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, l, _ := serveInMemory(t, newRestartedNode(t), redirectConfig())
		conn := dialInMemory(t, l.Dial, apiext.WithEarlyHandshake())
		var results []<-chan error
		for _, read := range localReads(conn) {
			results = append(results, inBackground(func() (int64, error) { return read(t.Context()) }))
		}
		(&stopRig{edge: e, t: t}).beginStop()(5 * drainPoll)
		for _, result := range results {
			checkStatus(t, <-result, rpc.ErrStopping)
		}
	})
}
