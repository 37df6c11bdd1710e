package server

import (
	"bytes"
	"context"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// firstChunkKeys is small so that the first keys arrive early; the size of a key is not known yet.
const firstChunkKeys = 10

// maxPieceBytes bounds a piece of several keys, unless a single request may be larger.
const maxPieceBytes = 8 << 20

// RangeStream answers a Range in pieces that, merged, are the answer that Range would have given: all of one revision,
// with header, more and count in the last one.
//
// No view is held between pieces: that would keep the memory of a whole stream's time. Each piece is read from the
// newest view, at the revision of the first; a compaction that passes this revision ends the stream.
func (k *kvServer) RangeStream(r *pb.RangeRequest, out grpc.ServerStreamingServer[pb.RangeStreamResponse]) error {
	if err := checkRangeStream(r); err != nil {
		return err
	}
	const method = pb.KV_RangeStream_FullMethodName
	call := failover.Call{Kind: failover.KindOf(method, r), Stream: true, Inspects: apiext.Inspects(out.Context())}
	if _, err := k.gate.Admit(out.Context(), call, method, r); err != nil {
		return err
	}
	k.warnOfStaleRead(out.Context(), call.Kind)
	s := rangeStream{api: k.api, ctx: authz.WithNeeds(out.Context(), apply.NeedsOfRange(r)), local: r.Serializable, rest: proto.CloneOf(r), send: out.SendMsg}
	s.ctx, _ = limits.WithProgress(s.ctx)
	s.mem.budget = k.responses
	defer s.mem.release()
	return rpc.ToStatus(k.reportDamage(s.run(r)))
}

// rangeStream is one call of RangeStream.
type rangeStream struct {
	*api
	ctx  context.Context
	send func(any) error
	mem  responseMemory // of the current piece

	local    bool             // the view may be older than what other members have
	rest     *pb.RangeRequest // what is still to be read
	revision int64            // the store's when the first piece was read; goes into the header
	sent     int64            // keys so far
	limit    int64            // keys at most; 0 if the response is one piece
}

func (s *rangeStream) run(r *pb.RangeRequest) error {
	s.metrics.Ranges.Add(1)
	view, err := s.view(s.ctx, r.Serializable)
	if err != nil {
		return err
	}
	if r.CountOnly || r.SortTarget != pb.RangeRequest_KEY {
		// Nothing to cut, or (a target without an order, which sorts all the same) no way to cut it in key order.
		return s.whole(view)
	}
	if s.limit = r.Limit; s.limit <= 0 {
		s.limit = math.MaxInt64
	}
	s.rest.Limit = min(firstChunkKeys, s.limit)
	for {
		chunk, err := s.read(view)
		if err != nil {
			return err
		}
		s.sent += int64(len(chunk.Kvs))
		last := !chunk.More || s.sent == s.limit
		size, err := s.sendChunk(chunk, last)
		if err != nil || last {
			return err
		}
		s.advance(chunk, size)
		if view, err = s.view(s.ctx, true); err != nil {
			return err
		}
	}
}

// read reads the next piece. The first one fixes the revision of all others.
func (s *rangeStream) read(view *apply.View) (*pb.RangeResponse, error) {
	for {
		chunk, err := scheduled(s.ctx, s.api, view, s.chargeRead(s.ctx, view.KV, s.rest), s.readFrom)
		if err == nil {
			if s.revision == 0 {
				s.revision = chunk.Header.Revision
				if s.rest.Revision <= 0 {
					s.rest.Revision = s.revision
				}
			}
			return chunk, nil
		}
		if view, err = s.betterView(s.ctx, err, &s.local); err != nil {
			return nil, err
		}
	}
}

// readFrom reserves memory for the next piece and reads it. The number of keys was chosen by the size of the previous piece, so it is
// reduced if the next values are much larger.
func (s *rangeStream) readFrom(ctx context.Context, v *apply.View) (*pb.RangeResponse, error) {
	size, err := apply.RangeSize(v.KV, s.rest)
	for err == nil && s.limit > 0 && size.Pairs > 1 && size.Encoded > int64(max(maxPieceBytes, s.cfg.MaxRequestBytes)) {
		s.rest.Limit = int64(size.Pairs / 2)
		size, err = apply.RangeSize(v.KV, s.rest)
	}
	if err == nil {
		err = s.mem.coverNow(ctx, responseBytes(size))
	}
	if err != nil {
		return nil, err
	}
	return apply.Range(v.KV, s.rest)
}

// sendChunk sends a piece and returns its size.
func (s *rangeStream) sendChunk(chunk *pb.RangeResponse, last bool) (size int, err error) {
	piece := &pb.RangeResponse{Kvs: chunk.Kvs}
	if last {
		piece.Header = s.header.Identify(&pb.ResponseHeader{Revision: s.revision})
		piece.More = chunk.More
		// A piece counts all keys from its first one to the end of the range.
		piece.Count = s.sent - int64(len(chunk.Kvs)) + chunk.Count
	}
	return proto.Size(piece), s.sendPiece(piece)
}

func (s *rangeStream) sendPiece(piece *pb.RangeResponse) error {
	message, err := s.mem.seal(&pb.RangeStreamResponse{RangeResponse: piece}, nil)
	if err != nil {
		return err
	}
	return s.send(message)
}

// advance moves on behind chunk and chooses how many keys to read next, so that a piece comes near the largest request
// that a client may send. Sizes between half and twice of that are left alone, or the number would never settle.
func (s *rangeStream) advance(chunk *pb.RangeResponse, size int) {
	s.rest.Key = append(bytes.Clone(chunk.Kvs[len(chunk.Kvs)-1].Key), 0)
	switch target := int(s.cfg.MaxRequestBytes); {
	case size < target/2:
		s.rest.Limit *= 2
	case size > target*2:
		s.rest.Limit = max(1, s.rest.Limit/2)
	}
	s.rest.Limit = min(s.rest.Limit, s.limit-s.sent)
}

// whole sends everything in one piece.
func (s *rangeStream) whole(view *apply.View) error {
	resp, err := s.read(view)
	if err != nil {
		return err
	}
	resp.Header = s.header.Identify(resp.Header)
	return s.sendPiece(resp)
}
