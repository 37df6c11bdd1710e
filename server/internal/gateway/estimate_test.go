package gateway

import (
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func list(name, element string, n int) string {
	return `{"` + name + `":[` + strings.Repeat(element+",", n-1) + element + `]}`
}

func nestedTxn(depth int, innermost string) string {
	return strings.Repeat(`{"success":[{"request_txn":`, depth) + innermost + strings.Repeat(`}]}`, depth)
}

func estimateOf(text string, pieceBytes int) int64 {
	var e estimate
	for piece := range slices.Chunk([]byte(text), pieceBytes) {
		e.add(piece)
	}
	return e.bytes()
}

// memoryInUse is the live heap and the stacks.
func memoryInUse() int64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	stacks := m.StackInuse // a collection shrinks them
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + stacks)
}

func TestEstimateCoversDecoding(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const n = 10_000
	for name, tc := range map[string]struct {
		text    string
		message proto.Message
	}{
		"compares":   {list("compare", "{}", n), new(pb.TxnRequest)},
		"ranges":     {list("success", `{"request_range":{}}`, n), new(pb.TxnRequest)},
		"nested":     {nestedTxn(3, list("compare", `{"lease":1}`, n)), new(pb.TxnRequest)},
		"deep":       {nestedTxn(3000, "{}"), new(pb.TxnRequest)},
		"strings":    {list("peerURLs", `""`, n), new(pb.MemberAddRequest)},
		"long value": {`{"value":"` + strings.Repeat("AAAA", 10*n) + `"}`, new(pb.PutRequest)},
	} {
		t.Run(name, func(t *testing.T) {
			runtime.GC()
			before, message, received := memoryInUse(), proto.Clone(tc.message), proto.Clone(tc.message)
			testkit.Must(t, newMarshaler(1<<30).NewDecoder(strings.NewReader(tc.text)).Decode(message))
			encoded, err := proto.Marshal(message)
			testkit.Must(t, err)
			testkit.Must(t, proto.Unmarshal(encoded, received))
			used, estimated := memoryInUse()-before, estimateOf(tc.text, 1000)
			t.Logf("%d bytes of JSON take %d bytes, and the estimate is %d", len(tc.text), used, estimated)
			if estimated < used {
				t.Error("the estimate is too low")
			}
			runtime.KeepAlive([]any{message, encoded, received})
		})
	}
}

func TestEstimateIgnoresTheContentOfStrings(t *testing.T) {
	want := estimateOf(`{"name":"aaaaaaaaa","options":{}}`, 100)
	for pieceBytes := 1; pieceBytes < 20; pieceBytes++ {
		if got := estimateOf(`{"name":"{,\"}}{\\","options":{}}`, pieceBytes); got != want {
			t.Errorf("pieces of %d bytes: got %d, want %d", pieceBytes, got, want)
		}
	}
}
