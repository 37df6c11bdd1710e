package server

import (
	"testing"
	"time"
)

func TestRenewalsOfEndedLeasesAreForgotten(t *testing.T) {
	var r renewals
	const leases = 10 * staleRenewals
	for id := range int64(leases) {
		r.record(id, &renewer{"10.0.0.7:4711", "ann"}, time.Now(), nil) // a nil view has no leases
	}
	if len(r.last) > staleRenewals+1 {
		t.Errorf("%d renewals are kept", len(r.last))
	}
	if got := r.lookUp([]int64{0, leases - 1}); len(got) != 1 || got[0].GetLease() != leases-1 || got[0].GetUser() != "ann" {
		t.Errorf("the first and the last lease have %v, want only the last renewal", got)
	}
}
