// Package source is a server of the etcd v3 API as a backup sees it: where it is, what it holds, and what has changed since.
//
// It uses the generated clients. That of etcd's client library keeps everything in memory that a watch sends, however slowly it
// is read; here a server that is not read from has to wait.
package source

import (
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// Source is one server.
type Source struct {
	kv          pb.KVClient
	watch       pb.WatchClient
	lease       pb.LeaseClient
	maintenance pb.MaintenanceClient
	auth        pb.AuthClient
	wholeBytes  int // wholeResponseBytes, except in tests
}

// New asks on a connection that leads to one server only: its answers must fit together.
func New(conn grpc.ClientConnInterface) *Source {
	return &Source{
		pb.NewKVClient(conn), pb.NewWatchClient(conn), pb.NewLeaseClient(conn), pb.NewMaintenanceClient(conn), pb.NewAuthClient(conn),
		wholeResponseBytes,
	}
}

// Bounded is a connection whose unary calls end within Limit.
type Bounded struct {
	*grpc.ClientConn
	Limit time.Duration
}

// Invoke implements [grpc.ClientConnInterface].
func (b Bounded) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, b.Limit)
	defer cancel()
	return b.ClientConn.Invoke(ctx, method, request, response, options...)
}

// Code is the code of an error of this package, or codes.Unknown.
func Code(err error) codes.Code {
	var known rpctypes.EtcdError
	if errors.As(err, &known) {
		return known.Code()
	}
	return status.Code(err)
}

// told is an error of a call in the words of whoever made it. Those of gRPC itself say more about the connection than anybody needs.
type told struct{ error }

func (t told) Unwrap() error { return t.error }

func (t told) Error() string {
	text := status.Convert(t.error).Message()
	if strings.Contains(text, "error reading from server") || strings.Contains(text, "closing transport") {
		return "the connection was lost"
	}
	return text
}

func inWords(err error) error {
	err = rpctypes.Error(err)
	var known rpctypes.EtcdError
	if _, ofCall := status.FromError(err); err == nil || !ofCall || errors.As(err, &known) {
		return err
	}
	return told{err}
}

// IsDamage tells errors of a member whose state is damaged: another one may do.
func IsDamage(err error) bool {
	return errors.Is(err, snapfile.ErrDamaged) || Code(err) == codes.DataLoss
}

// IsDenied reports whether the server rejected the client's user, or the lack of one.
func IsDenied(err error) bool {
	return errors.Is(err, rpctypes.ErrPermissionDenied) || errors.Is(err, rpctypes.ErrUserEmpty) || errors.Is(err, rpctypes.ErrAuthFailed)
}

// anySize accepts what the server was told to accept: a value may be as large as it likes.
var anySize = grpc.MaxCallRecvMsgSize(math.MaxInt32)

// Position is a point in the history of a cluster.
type Position struct {
	ClusterID uint64
	Revision  int64
}

// Newest asks a majority for the newest revision. The server has everything up to it when it answers.
func (s *Source) Newest(ctx context.Context) (Position, error) {
	r, err := s.kv.Range(ctx, &pb.RangeRequest{Key: []byte{0}, KeysOnly: true}, anySize)
	return Position{r.GetHeader().GetClusterId(), r.GetHeader().GetRevision()}, inWords(err)
}

// AuthVersion reads the version of users and roles, linearizably. It returns the zero version for etcd 3.4, which has no such call.
func (s *Source) AuthVersion(ctx context.Context) (chain.AuthVersion, error) {
	r, err := s.auth.AuthStatus(ctx, &pb.AuthStatusRequest{})
	if status.Code(err) == codes.Unimplemented {
		return chain.AuthVersion{}, nil
	}
	return chain.AuthVersion{Revision: r.GetAuthRevision(), Enabled: r.GetEnabled()}, inWords(err)
}

// Snapshot begins to send a snapshot.
func (s *Source) Snapshot(ctx context.Context) (snapfile.Stream, error) {
	stream, err := s.maintenance.Snapshot(ctx, &pb.SnapshotRequest{}, anySize)
	return snapshot{stream}, inWords(err)
}

type snapshot struct{ pb.Maintenance_SnapshotClient }

func (s snapshot) Recv() (*pb.SnapshotResponse, error) {
	m, err := s.Maintenance_SnapshotClient.Recv()
	return m, inWords(err)
}

// HashKV returns the hash of the key history up to a revision.
func (s *Source) HashKV(ctx context.Context, revision int64) (uint32, error) {
	r, err := s.maintenance.HashKV(ctx, &pb.HashKVRequest{Revision: revision})
	return r.GetHash(), inWords(err)
}

// LeaseTTL returns the time to live that a lease was granted with, in seconds; 0 if it is gone.
func (s *Source) LeaseTTL(ctx context.Context, id int64) (int64, error) {
	r, err := s.lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id}, anySize)
	if err != nil || r.TTL < 0 {
		return 0, inWords(err)
	}
	return r.GrantedTTL, nil
}

// Leases returns the IDs of all leases.
func (s *Source) Leases(ctx context.Context) (ids []int64, err error) {
	r, err := s.lease.LeaseLeases(ctx, &pb.LeaseLeasesRequest{}, anySize)
	for _, l := range r.GetLeases() {
		ids = append(ids, l.GetID())
	}
	return ids, inWords(err)
}
