package states

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/server/v3lockpb"
)

// outcome is what a client sees of one attempt.
type outcome string

const (
	served outcome = "served"
	stale  outcome = "stale" // the response lacks a write that was acknowledged before the member started
	waits  outcome = "waits" // for at least attemptTimeout
	fails  outcome = "fails"
)

const (
	attemptTimeout = 2 * time.Second
	password       = "secret"
)

var errStale = errors.New("the response is stale")

// target is a member, with what it must know.
type target struct {
	address, metricsAddress string
	revision                int64 // that the cluster had reached when the member started
	lease                   int64
	hasPasswords            bool
}

// session is the connection of one attempt. It is a plain gRPC or HTTP client, which repeats nothing.
type session struct {
	target
	conn  *grpc.ClientConn
	token string
}

// call is one kind of call or probe. Its name begins with "gateway" or "probe" unless it uses gRPC.
type call struct {
	name string
	try  func(context.Context, *session) error
}

func (c call) isProbe() bool { return strings.HasPrefix(c.name, "probe") }

var (
	key             = []byte("k")
	linearizableGet = &pb.RangeRequest{Key: key}
	serializableGet = &pb.RangeRequest{Key: key, Serializable: true}
	createWatch     = &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key}}}
	login           = &pb.AuthenticateRequest{Name: "root", Password: password}
)

var calls = []call{
	{"put", func(ctx context.Context, s *session) error {
		return s.current(pb.NewKVClient(s.conn).Put(ctx, &pb.PutRequest{Key: key}))
	}},
	{"get", func(ctx context.Context, s *session) error {
		return s.current(pb.NewKVClient(s.conn).Range(ctx, linearizableGet))
	}},
	{"serializable get", func(ctx context.Context, s *session) error {
		return s.current(pb.NewKVClient(s.conn).Range(ctx, serializableGet))
	}},
	{"watch", func(ctx context.Context, s *session) error { return s.watch(ctx) }},
	{"watch with leader", func(ctx context.Context, s *session) error { return s.watch(clientv3.WithRequireLeader(ctx)) }},
	{"lease grant", func(ctx context.Context, s *session) error {
		return succeeds(pb.NewLeaseClient(s.conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60}))
	}},
	{"keep-alive", func(ctx context.Context, s *session) error {
		stream, err := pb.NewLeaseClient(s.conn).LeaseKeepAlive(ctx)
		if err != nil {
			return err
		}
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: s.lease}) // Recv returns the reason of a failure
		r, err := stream.Recv()
		if err == nil && r.TTL <= 0 {
			return errStale
		}
		return err
	}},
	{"lock", func(ctx context.Context, s *session) error {
		return succeeds(v3lockpb.NewLockClient(s.conn).Lock(ctx, &v3lockpb.LockRequest{Name: fmt.Append(nil, rand.Uint64()), Lease: s.lease}))
	}},
	{"member list", func(ctx context.Context, s *session) error {
		return succeeds(pb.NewClusterClient(s.conn).MemberList(ctx, &pb.MemberListRequest{}))
	}},
	{"status", func(ctx context.Context, s *session) error {
		return succeeds(pb.NewMaintenanceClient(s.conn).Status(ctx, &pb.StatusRequest{}))
	}},
	{"gateway put", func(ctx context.Context, s *session) error {
		r := new(pb.PutResponse)
		return s.current(r, s.post(ctx, "/v3/kv/put", &pb.PutRequest{Key: key}, r))
	}},
	{"gateway serializable get", func(ctx context.Context, s *session) error {
		r := new(pb.RangeResponse)
		return s.current(r, s.post(ctx, "/v3/kv/range", serializableGet, r))
	}},
	{"gateway watch", func(ctx context.Context, s *session) error {
		r := new(pb.WatchResponse)
		return s.current(r, s.post(ctx, "/v3/watch", createWatch, r))
	}},
	{"probe grpc.health.v1", func(ctx context.Context, s *session) error {
		r, err := healthpb.NewHealthClient(s.conn).Check(ctx, &healthpb.HealthCheckRequest{})
		if err == nil && r.Status != healthpb.HealthCheckResponse_SERVING {
			return errors.New(r.Status.String())
		}
		return err
	}},
	{"probe /livez", func(ctx context.Context, s *session) error { return get(ctx, s.address, "/livez") }},
	{"probe /readyz", func(ctx context.Context, s *session) error { return get(ctx, s.address, "/readyz") }},
	{"probe /health", func(ctx context.Context, s *session) error { return get(ctx, s.address, "/health") }},
	{"probe metrics port /livez", func(ctx context.Context, s *session) error { return get(ctx, s.metricsAddress, "/livez") }},
	{"probe metrics port /readyz", func(ctx context.Context, s *session) error { return get(ctx, s.metricsAddress, "/readyz") }},
}

// attempt makes a call on a new connection, after a login if the call needs one.
func attempt(t target, c call, timeout time.Duration) (outcome, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := dial(t.address)
	if err != nil {
		return fails, err
	}
	defer conn.Close()
	s := &session{target: t, conn: conn}
	if t.hasPasswords && !c.isProbe() {
		ctx, err = s.logIn(ctx, strings.HasPrefix(c.name, "gateway"))
	}
	if err == nil {
		err = c.try(ctx, s)
	}
	deadline, _ := ctx.Deadline()
	switch {
	case err == nil:
		return served, nil
	case errors.Is(err, errStale):
		return stale, err
	case status.Code(err) == codes.DeadlineExceeded, time.Until(deadline) < timeout/10: // the server may see the deadline first
		return waits, err
	}
	return fails, err
}

func dial(address string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	return grpc.NewClient(address, append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
}

func (s *session) logIn(ctx context.Context, throughGateway bool) (_ context.Context, err error) {
	r := new(pb.AuthenticateResponse)
	if throughGateway {
		err = s.post(ctx, "/v3/auth/authenticate", login, r)
	} else {
		r, err = pb.NewAuthClient(s.conn).Authenticate(ctx, login)
	}
	s.token = r.GetToken()
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, s.token), err
}

func succeeds(_ any, err error) error { return err }

// current checks the revision of a response.
func (s *session) current(r interface{ GetHeader() *pb.ResponseHeader }, err error) error {
	if err == nil && r.GetHeader().GetRevision() < s.revision {
		return fmt.Errorf("%w: it has revision %d of %d", errStale, r.GetHeader().GetRevision(), s.revision)
	}
	return err
}

func (s *session) watch(ctx context.Context) error {
	stream, err := pb.NewWatchClient(s.conn).Watch(ctx)
	if err != nil {
		return err
	}
	_ = stream.Send(createWatch) // Recv returns the reason of a failure
	r, err := stream.Recv()
	if r.GetCanceled() {
		return errors.New(r.CancelReason)
	}
	return s.current(r, err)
}

// post calls the gateway, and decodes the first message of the response.
func (s *session) post(ctx context.Context, path string, request, response proto.Message) error {
	body, err := send(ctx, http.MethodPost, s.address+path, s.token, []byte(protojson.Format(request)))
	if err != nil {
		return err
	}
	defer body.Close()
	var message json.RawMessage
	var streamed struct{ Result, Error json.RawMessage }
	if err := json.NewDecoder(body).Decode(&message); err != nil {
		return err
	} else if err := json.Unmarshal(message, &streamed); err != nil || streamed.Error != nil {
		return fmt.Errorf("the response is %s", message)
	}
	if streamed.Result != nil {
		message = streamed.Result
	}
	return protojson.Unmarshal(message, response)
}

func get(ctx context.Context, address, path string) error {
	body, err := send(ctx, http.MethodGet, address+path, "", nil)
	if err != nil {
		return err
	}
	return body.Close()
}

var httpClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

func send(ctx context.Context, method, url, token string, body []byte) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if token != "" {
		request.Header.Set("Authorization", token)
	}
	response, err := httpClient.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body) // only for the message
		return nil, fmt.Errorf("%s: %s", response.Status, text)
	}
	return response.Body, nil
}
