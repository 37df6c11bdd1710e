package apply

import (
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/skew"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// The leader bounds an entry by the size of its requests. This measures that a request for which it does so stores no more than it
// carries. Tombstones are left out: they copy keys that are in memory already.
func TestBoundedRequestsStoreWhatTheyCarry(t *testing.T) {
	const rowOverhead, valueSize = 64, 2000
	g := &generator{Rand: testkit.Rand(t), revision: 1}
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	stored := func() int {
		rows, bytes := r.m.kv.Unflushed()
		return bytes - r.m.kv.UnflushedTombstoneBytes() - rows*rowOverhead
	}
	exceeding := 0
	for i := range 3000 {
		r.commit(putOf(string(g.key()), string(skew.Bytes(valueSize, i, false))))
		request, before := g.request(), stored()
		r.commit(request)
		if encoded := mustMarshal(request); stored()-before > len(encoded) {
			exceeding++
			if SizeBoundsEffect(encoded) {
				t.Fatalf("a request of %d bytes stores %d bytes: %v", len(encoded), stored()-before, request)
			}
		}
	}
	if exceeding == 0 {
		t.Error("no request has stored more than it carries")
	}
}
