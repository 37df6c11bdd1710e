package server

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/internal/wire/buffers"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/storage/apply"
)

const (
	// blobBytes is how much of a snapshot goes into one message. That is more than in etcd, since each message costs both sides some
	// time: gRPC's clients clear 1 MiB for whatever has more than 32 KiB.
	blobBytes = 256 << 10
	// snapshotPatience is how long a client may take nothing of its snapshot. Meanwhile the state file grows under writes.
	snapshotPatience = 30 * time.Second
	// snapshotRetryDelay is how often a client asks for its turn while the node sends as many snapshots as it may.
	snapshotRetryDelay = 200 * time.Millisecond
)

var errIdleClient = errors.New("the client stopped reading the snapshot")

// snapshotEnds says how a client hears of what ends a snapshot, or does not let it begin, and what it can do. None of the codes is
// Unavailable: etcd's client would ask the same member again for as long as it takes, and tell nobody why.
var snapshotEnds = []struct {
	err  error
	code codes.Code
	next string
}{
	{raftnode.ErrExportNoSpace, codes.ResourceExhausted, "use another member, or free space on that disk"},
	{raftnode.ErrExportState, codes.FailedPrecondition, "use another member, or try again later"},
	{raftnode.ErrExportHoldsUp, codes.Aborted, "try again, because the state file now has room to grow"},
	{errIdleClient, codes.DeadlineExceeded, "try again with a faster destination"},
}

func snapshotStatus(err error) error {
	for _, e := range snapshotEnds {
		if errors.Is(err, e.err) {
			return status.Error(e.code, fmt.Sprintf("snapshot failed: %v; %s", err, e.next))
		}
	}
	return rpc.ToStatus(err)
}

// lentState is the state of this member for one client. The client closes it, and then gives it back with the error that it met.
type lentState struct {
	*apply.Export
	unconfirmed error // why no leader has confirmed that it has every write that was acknowledged; nil if one has
	giveBack    func(error)
}

// Snapshot sends the state as a file of etcd's, and then its SHA-256. Another goroutine reads and sends, because gRPC only lets go of
// a message that a client does not take when this one returns.
func (m *maintenanceServer) Snapshot(_ *pb.SnapshotRequest, stream grpc.ServerStreamingServer[pb.SnapshotResponse]) error {
	ctx, end := context.WithCancelCause(stream.Context())
	defer end(nil)
	began := time.Now()
	state, err := m.node.Export(ctx, end)
	for errors.Is(err, raftnode.ErrTooManyExports) {
		if err = limits.Backoff(ctx, snapshotRetryDelay); err == nil {
			state, err = m.node.Export(ctx, end)
		}
	}
	if err != nil {
		return snapshotStatus(err)
	}
	if _, err := m.view(ctx, true); err != nil { // the state can be newer than the users that permitted the call
		state.Close()
		state.giveBack(nil)
		return snapshotStatus(err)
	}
	if apiext.AuthOnly(ctx) {
		state.OmitKeys()
	}
	if state.unconfirmed != nil {
		m.logger.Warn("no leader: the snapshot sent to a client may lack the latest writes", "revision", state.Revision,
			"reason", state.unconfirmed)
	}
	s := &snapshotStream{api: m.api, ctx: ctx, stream: stream, digest: sha256.New()}
	s.message = pb.SnapshotResponse{
		Header:  m.header.Identify(&pb.ResponseHeader{Revision: state.Revision}),
		Version: dataVersion,
	}
	s.idle = time.AfterFunc(m.snapshotPatience, func() { end(errIdleClient) })
	s.idle.Stop()
	revision := state.Revision
	sent := make(chan error, 1)
	go func() { sent <- s.run(state) }()
	select {
	case err = <-sent:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		m.logger.Warn("failed to send a snapshot to a client", "revision", revision, "elapsed", time.Since(began), "reason", err)
		return snapshotStatus(err)
	}
	m.logger.Info("snapshot sent to a client", "revision", revision, "bytes", s.size, "elapsed", time.Since(began))
	return nil
}

// snapshotStream is one snapshot on its way.
type snapshotStream struct {
	*api
	ctx    context.Context
	stream grpc.ServerStreamingServer[pb.SnapshotResponse]
	idle   *time.Timer // runs while a message waits for the client

	message pb.SnapshotResponse // each one, but for its content
	blob    *[]byte             // for the next one, nil before its first byte; lent by buffers.Pool
	digest  hash.Hash
	size    int64
}

// run sends all of it, and gives the state back in any case.
func (s *snapshotStream) run(state *lentState) (err error) {
	defer func() { state.giveBack(err) }()
	defer state.Close()
	defer rpc.Recover(s.logger, pb.Maintenance_Snapshot_FullMethodName, &err)
	if s.size, err = state.Count(s.goOn); err != nil {
		return err
	}
	s.message.RemainingBytes = uint64(s.size)
	if _, err := state.WriteTo(s); err != nil {
		return err
	}
	if err := s.sendBlob(); err != nil {
		return err
	}
	sum := s.digest.Sum(nil)
	return s.send(mem.SliceBuffer(sum))
}

// goOn returns why there is no use in going on.
func (s *snapshotStream) goOn() error {
	if s.ctx.Err() != nil {
		return context.Cause(s.ctx)
	}
	return nil
}

// Write takes the next bytes of the file.
func (s *snapshotStream) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if s.blob == nil {
			s.blob = buffers.Pool.Get(blobBytes)
			*s.blob = (*s.blob)[:0]
		}
		n := min(len(rest), blobBytes-len(*s.blob))
		*s.blob, rest = append(*s.blob, rest[:n]...), rest[n:]
		if len(*s.blob) == blobBytes {
			if err := s.sendBlob(); err != nil {
				return len(p) - len(rest), err
			}
		}
	}
	return len(p), nil
}

// sendBlob sends what there is of the file.
func (s *snapshotStream) sendBlob() error {
	if s.blob == nil {
		return nil
	}
	s.digest.Write(*s.blob)
	s.message.RemainingBytes -= uint64(len(*s.blob))
	blob := mem.NewBuffer(s.blob, buffers.Pool)
	s.blob = nil
	return s.send(blob)
}

// send sends a blob and gives it back. The rest of the message is encoded before it, so that the blob is not copied.
func (s *snapshotStream) send(blob mem.Buffer) error {
	if err := s.goOn(); err != nil {
		return err
	}
	head, err := proto.Marshal(&s.message)
	if err != nil {
		return err
	}
	head = protowire.AppendTag(head, blobField, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(blob.Len()))
	s.idle.Reset(s.snapshotPatience)
	defer s.idle.Stop()
	return s.stream.SendMsg(rpc.Encoded{mem.SliceBuffer(head), blob})
}

// blobField is the number of SnapshotResponse.blob.
const blobField = 3
