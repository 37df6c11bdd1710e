package server

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Whatever carries the largest command has to fit the largest message, between members of this version and of 0.1.0.
func TestLargestCommandFitsEveryMessage(t *testing.T) {
	const (
		oldSends = 63 << 20 // that version drops what is heavier
		oldTakes = 64 << 20 // and ends a stream on which more comes
		spare    = 1 << 20
	)
	if maxRequestBytes > peerpb.MaxCommand {
		t.Errorf("a request may have %d bytes, a command %d", maxRequestBytes, peerpb.MaxCommand)
	}
	for _, tc := range []struct{ command, message int }{
		{maxRequestBytes, peerpb.MaxMessage - spare}, {peerpb.MaxSharedCommand, min(oldSends, oldTakes)},
	} {
		id := apply.RequestID{Member: math.MaxUint64, Epoch: math.MaxUint64, Counter: math.MaxUint64}
		request := make([]byte, tc.command)
		entry := &raftpb.Entry{
			Index: new(uint64(math.MaxUint64)), Term: new(uint64(math.MaxUint64)),
			Data: apply.EncodeBatch([]apply.Command{{ID: id, Term: math.MaxUint64, Request: request}}),
		}
		for name, m := range map[string]*peerpb.Message{
			"append": {Body: &peerpb.Message_Raft{Raft: &raftpb.Message{
				Type: raftpb.MsgApp.Enum(), From: entry.Index, To: entry.Index, Term: entry.Index, LogTerm: entry.Index,
				Index: entry.Index, Commit: entry.Index, Entries: []*raftpb.Entry{entry},
			}}},
			"forward": {Body: &peerpb.Message_Forward{Forward: &peerpb.Forward{
				Epoch: math.MaxUint64, Counters: []uint64{math.MaxUint64}, Requests: [][]byte{request},
			}}},
			"piece of a log": {Body: &peerpb.Message_LogPiece{LogPiece: &peerpb.LogPiece{
				Id: &peerpb.RequestID{Member: math.MaxUint64, Epoch: math.MaxUint64, Counter: math.MaxUint64}, Index: math.MaxUint64,
				Entries: []*raftpb.Entry{entry},
			}}},
		} {
			const outer = 1 << 10 // addresses, checksum, and what the sender's estimate adds
			if size := proto.Size(m) + outer; size > tc.message {
				t.Errorf("%s with a command of %d bytes has %d, more than %d", name, tc.command, size, tc.message)
			}
		}
	}
}

// largestValue is the longest value that a put to a key may have in a cluster of several members.
func largestValue(t *testing.T, key string) string {
	t.Helper()
	value := make([]byte, peerpb.MaxSharedCommand)
	encoded, err := apply.EncodePut(&pb.PutRequest{Key: []byte(key), Value: value}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Repeat("v", 2*len(value)-len(encoded))
}

// A cluster goes on after the largest request, and after one beyond it, whether the leader or a follower gets them.
func TestRequestsAtTheLimit(t *testing.T) {
	testkit.SkipIfShort(t, "copies gigabytes")
	members := runThree(t, func(cfg *Config) { cfg.MaxRequestBytes, cfg.ElectionTimeout = maxRequestBytes, time.Second })
	leader := leaderOf(t, members, nil)
	follower := members[0]
	if follower == leader {
		follower = members[1]
	}
	largest := largestValue(t, "k")
	for _, m := range []*running{leader, follower} {
		c, err := clientv3.New(clientv3.Config{
			Endpoints: []string{m.clients[0].Addr().String()}, Logger: zap.NewNop(), MaxCallSendMsgSize: math.MaxInt32,
		})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		// A slow disk may need more than a request's time for it, and is not what is tested: what comes after it counts.
		if _, err := c.Put(testContext(t), "k", largest); err != nil && !strings.Contains(err.Error(), rpctypes.ErrTimeout.Error()) {
			t.Errorf("largest request: %v", err)
		}
		if _, err := c.Put(testContext(t), "k", largest+"v"); !errors.Is(err, rpctypes.ErrRequestTooLarge) {
			t.Errorf("request beyond the limit: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for {
			if _, err = c.Put(ctx, "k", "small"); err == nil {
				break
			}
			if ctx.Err() != nil {
				t.Fatalf("no write works any more: %v", err)
			}
		}
	}
}
