package watchstream

import (
	"encoding/binary"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/watch"
)

// An event goes to many watchers, and the responses that carry it differ in a few bytes. So events are encoded once for all
// watchers of a stream that get the same, and gRPC is handed the bytes.

// Fields of WatchResponse and Event.
const (
	fieldWatchID      = protowire.Number(2)
	fieldCreated      = protowire.Number(3)
	fieldCanceled     = protowire.Number(4)
	fieldCancelReason = protowire.Number(6)
	fieldFragment     = protowire.Number(7)
	fieldEvents       = protowire.Number(11)

	fieldType   = protowire.Number(1)
	fieldKV     = protowire.Number(2)
	fieldPrevKV = protowire.Number(3)
)

// responseFramer puts encoded events into responses that share a header.
type responseFramer struct {
	header mem.Buffer
	// Memory for what differs, allocated in one piece.
	fields  []byte
	buffers []mem.Buffer
}

func newResponseFramer(h *pb.ResponseHeader, responses int) *responseFramer {
	return &responseFramer{
		header:  mem.SliceBuffer(rpc.EncodeHeader(h)),
		fields:  make([]byte, 0, responses*maxWatchIDBytes),
		buffers: make([]mem.Buffer, 0, responses*3),
	}
}

// response returns a WatchResponse with the events in [from, to). fragment says that more of the same response follows.
func (c *responseFramer) response(id int64, events *eventBuffer, from, to int, fragment bool) rpc.Encoded {
	start := len(c.fields)
	c.fields = rpc.AppendVarint(c.fields, fieldWatchID, uint64(id))
	c.fields = rpc.AppendVarint(c.fields, fieldFragment, protowire.EncodeBool(fragment))
	first := len(c.buffers)
	c.buffers = events.appendRange(append(c.buffers, c.header, mem.SliceBuffer(slices.Clip(c.fields[start:]))), from, to)
	if events.reservation != nil {
		return rpc.Encoded(events.reservation.Track(c.buffers[first:]))
	}
	return slices.Clip(c.buffers[first:])
}

// overhead is the size of a response without its events and the fragment flag.
func (c *responseFramer) overhead(id int64) int {
	return c.header.Len() + len(rpc.AppendVarint(nil, fieldWatchID, uint64(id)))
}

// encodeReply returns the WatchResponse that answers a request.
func encodeReply(h *pb.ResponseHeader, r watch.Reply, cancelReason string) rpc.Encoded {
	b := rpc.EncodeHeader(h)
	b = rpc.AppendVarint(b, fieldWatchID, uint64(r.ID))
	b = rpc.AppendVarint(b, fieldCreated, protowire.EncodeBool(r.Created))
	b = rpc.AppendVarint(b, fieldCanceled, protowire.EncodeBool(r.Canceled))
	if cancelReason != "" {
		b = protowire.AppendTag(b, fieldCancelReason, protowire.BytesType)
		b = protowire.AppendString(b, cancelReason)
	}
	return rpc.Encoded{mem.SliceBuffer(b)}
}

// The most that a watch id and the fragment flag take in a response.
const (
	maxWatchIDBytes   = 1 + binary.MaxVarintLen64
	fragmentFlagBytes = 2
)

// eventsSize is the size of events as appendEvent encodes them.
func eventsSize(events []watch.Event) (size int) {
	for i := range events {
		size += eventFieldSize(&events[i])
	}
	return size
}

func eventFieldSize(e *watch.Event) int {
	return protowire.SizeTag(fieldEvents) + protowire.SizeBytes(eventSize(e))
}

// appendEvent appends an event as a field of a WatchResponse.
func appendEvent(b []byte, e *watch.Event) []byte {
	b = protowire.AppendTag(b, fieldEvents, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(eventSize(e)))
	if e.Delete {
		b = rpc.AppendVarint(b, fieldType, uint64(mvccpb.DELETE))
	}
	b = appendKV(b, fieldKV, e.KV)
	if e.Prev != nil {
		b = appendKV(b, fieldPrevKV, e.Prev)
	}
	return b
}

func eventSize(e *watch.Event) int {
	size := protowire.SizeTag(fieldKV) + protowire.SizeBytes(mvcc.KeyValueSize(e.KV))
	if e.Delete {
		size += protowire.SizeTag(fieldType) + protowire.SizeVarint(uint64(mvccpb.DELETE))
	}
	if e.Prev != nil {
		size += protowire.SizeTag(fieldPrevKV) + protowire.SizeBytes(mvcc.KeyValueSize(e.Prev))
	}
	return size
}

func appendKV(b []byte, field protowire.Number, kv *mvccpb.KeyValue) []byte {
	b = protowire.AppendTag(b, field, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(mvcc.KeyValueSize(kv)))
	return mvcc.AppendKeyValue(b, kv)
}

// fragmentEnd returns where the first fragment of the encoded events in [from, to) ends: at to if they are smaller than limit,
// otherwise after as many as stay below it together with the fragment flag. A fragment has at least one event, which may be larger.
func fragmentEnd(events *eventBuffer, from, to, limit int) int {
	if to-from < limit {
		return to
	}
	end := eventEnd(events, from)
	for end < to {
		next := eventEnd(events, end)
		if next-from+fragmentFlagBytes >= limit {
			break
		}
		end = next
	}
	return end
}

// eventEnd returns the end of the event at an offset: a tag of one byte, a varint, and as many bytes as that says.
func eventEnd(events *eventBuffer, offset int) int {
	for length, shift := 0, 0; ; shift += 7 {
		offset++
		c := events.at(offset)
		if length |= int(c&0x7f) << shift; c < 0x80 {
			return offset + 1 + length
		}
	}
}
