package skewed

import (
	"fmt"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/skew"
)

// TTLs in seconds. A lease either outlasts the test, or expires before its burst is over.
const (
	lastingTTL = 86_400
	longestTTL = 9_000_000_000
)

// extremeLeases grants the leases that later puts use.
func (s *source) extremeLeases() burst {
	s.leases = append(skew.LeaseIDs[:], -s.Int64N(1<<62)-2)
	var grants []proto.Message
	for _, id := range s.leases {
		grants = append(grants, &pb.LeaseGrantRequest{ID: id, TTL: pick[int64](s, lastingTTL, math.MaxInt32+1, longestTTL)})
	}
	return burst{shape: "leases with extreme IDs and TTLs", count: len(grants), clients: 1, request: func(i int) proto.Message { return grants[i] }}
}

// expiringLeases attaches many keys to a few leases that expire together.
func (s *source) expiringLeases(scale Scale) burst {
	const keysPerSecond = 20_000
	keys, leases, perRequest := keySet{s.name(10_000), alwaysNew}, pick(s, 1, 8, 50), pick(s, 1, 16, 128)
	const indexEntry = 200 // bytes
	cost := perRequest * (len(keys.prefix) + indexEntry)
	b := burst{count: scale.count(cost, cost), shape: fmt.Sprintf("%d %v on %d leases that expire together", perRequest, keys, leases)}
	firstID, ttl := int64(s.names)*1000, pick[int64](s, math.MinInt64, 0, 1) // a member raises these to its minimum
	if scale != Small {
		ttl = 5 + int64(b.count*perRequest/keysPerSecond)
	}
	for i := range int64(leases) {
		b.setup = append(b.setup, &pb.LeaseGrantRequest{ID: firstID + i, TTL: ttl})
	}
	b.request = func(i int) proto.Message {
		txn := &pb.TxnRequest{}
		for j := range perRequest {
			txn.Success = append(txn.Success, putOp(&pb.PutRequest{Key: keys.key(i*perRequest + j), Lease: firstID + int64(i%leases)}))
		}
		return txn
	}
	return b
}
