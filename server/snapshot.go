package server

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"sync/atomic"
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
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/storage/apply"
)

const (
	// blobBytes is how much of a snapshot goes into one message. That is more than in etcd, since each message costs both sides some
	// time: gRPC's clients clear 1 MiB for whatever has more than 32 KiB.
	blobBytes = 256 << 10
	// snapshotPatience is how long a message may wait for the client before the snapshot counts as stalled.
	snapshotPatience = 30 * time.Second
	// snapshotChecks is how often a snapshot is checked for a stall in that time.
	snapshotChecks = 30
	// snapshotRetryDelay is how often a client asks for its turn while the node sends as many snapshots as it may.
	snapshotRetryDelay = 200 * time.Millisecond
)

// Why a stalled snapshot is aborted. Buffers make a slow reader look stalled too, so a stall alone is no reason.
var (
	errStalled           = errors.New("the client stopped reading the snapshot or reads it too slowly")
	errStalledBeforeNext = fmt.Errorf("%w, and another snapshot is waiting", errStalled)
	errStalledOnFullDisk = fmt.Errorf("%w, and this member's disk is nearly full", errStalled)
)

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
	{raftnode.ErrTooManyExports, codes.ResourceExhausted, "use another member, or allow more time"},
	{errStalled, codes.DeadlineExceeded, "try again with a faster destination"},
}

func snapshotStatus(err error) error {
	for _, e := range snapshotEnds {
		if errors.Is(err, e.err) {
			failure := status.Errorf(e.code, "snapshot failed: %v; %s", err, e.next)
			if e.err == raftnode.ErrExportState { // the member has no state to send, which is not a limit
				return failure
			}
			return guards.Snapshot.Reject(failure)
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
	state, err := m.awaitExport(ctx, end)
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
	revision := state.Revision
	sent := make(chan error, 1)
	go func() { sent <- s.run(state) }()
	if err := s.supervise(sent); err != nil {
		m.logger.Warn("failed to send a snapshot to a client", "revision", revision, "elapsed", time.Since(began), "reason", err)
		return snapshotStatus(err)
	}
	m.logger.Info("snapshot sent to a client", "revision", revision, "bytes", s.size, "elapsed", time.Since(began))
	return nil
}

// awaitExport waits until the node can send one more snapshot. It gives up just before the call's deadline, so that the client learns why.
func (m *maintenanceServer) awaitExport(ctx context.Context, recalled func(why error)) (*lentState, error) {
	for first := true; ; first = false {
		state, err := m.node.Export(ctx, recalled)
		if !errors.Is(err, raftnode.ErrTooManyExports) {
			return state, err
		}
		if first {
			m.logger.Info("a snapshot waits for its turn", "client", authz.Address(ctx), "reason", err)
		}
		if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < 2*snapshotRetryDelay {
			return nil, err
		}
		select {
		case m.snapshotWanted <- struct{}{}:
		default:
		}
		if err := limits.Backoff(ctx, snapshotRetryDelay); err != nil {
			return nil, err
		}
	}
}

// snapshotStream is one snapshot on its way.
type snapshotStream struct {
	*api
	ctx    context.Context
	stream grpc.ServerStreamingServer[pb.SnapshotResponse]
	// sending is when the message that waits for the client was passed to gRPC; nil between messages.
	sending atomic.Pointer[time.Time]

	message pb.SnapshotResponse // each one, but for its content
	blob    *[]byte             // for the next one, nil before its first byte; lent by buffers.Pool
	digest  hash.Hash
	size    int64
}

// supervise returns the result of run, or the reason to end the snapshot before that. A stalled snapshot ends only if it harms something:
// it has the turn that another snapshot waits for, or it keeps the state file from reusing pages on a disk that is nearly full.
func (s *snapshotStream) supervise(result <-chan error) error {
	check := time.NewTicker(s.snapshotPatience / snapshotChecks)
	defer check.Stop()
	for {
		var wanted <-chan struct{}
		if s.stalled() {
			if s.node.Status().LowOnSpace {
				return errStalledOnFullDisk
			}
			wanted = s.snapshotWanted
		}
		select {
		case err := <-result:
			return err
		case <-s.ctx.Done():
			return context.Cause(s.ctx)
		case <-wanted:
			if s.stalled() {
				return errStalledBeforeNext
			}
		case <-check.C:
		}
	}
}

func (s *snapshotStream) stalled() bool {
	since := s.sending.Load()
	return since != nil && time.Since(*since) > s.snapshotPatience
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
	s.sending.Store(new(time.Now()))
	defer s.sending.Store(nil)
	return s.stream.SendMsg(rpc.Encoded{mem.SliceBuffer(head), blob})
}

// blobField is the number of SnapshotResponse.blob.
const blobField = 3
