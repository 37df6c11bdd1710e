package limits

import (
	"runtime"
	"testing"
	"weak"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/port"
)

// gRPC drops the response of a canceled call without returning its buffers, and the connection may last for months.
func TestDroppedResponseIsForgotten(t *testing.T) {
	b, v := NewResponseBudget(100, new(Callers), prometheus.NewRegistry()), newVisitor(t)
	response, err := b.ReserveResponse(port.WithVisitor(t.Context(), v), 80)
	testkit.Must(t, err)
	reservation := weak.Make(response.inner)
	testkit.Eventually(t, "the reservation is garbage", func() bool { runtime.GC(); return reservation.Value() == nil })
	if held := b.Reserved(); held != 0 {
		t.Errorf("%d bytes stay reserved", held)
	}
	runtime.KeepAlive(v)
}
