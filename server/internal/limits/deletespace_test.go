package limits

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/apply"
)

func TestDeleteSpace(t *testing.T) {
	r := newDeleteRig(t)
	for n := 2000; n < 3000; n++ {
		r.commit(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: fmt.Appendf(nil, "%-1000s", numberedKey(n)), Lease: 2}})
	}
	v, all := r.machine.View(), deleting(2000, 3000)
	need := uint64(v.TombstoneBytes(all))
	var free, measured uint64
	measurements := 0
	s := &DeleteSpace{
		Free:    func() (uint64, error) { return free, nil },
		Measure: func(context.Context) (uint64, error) { measurements++; return measured, nil },
	}
	admit := func(v *apply.View, r *pb.InternalRaftRequest) (int64, error) {
		return s.Admit(t.Context(), v, r, v.Deletions(r))
	}
	for name, tc := range map[string]struct {
		request        *pb.InternalRaftRequest
		free, measured uint64
		measurements   int
		refusal        string
	}{
		"plenty of space":            {all, 1 << 30, 0, 0, ""},
		"fits with a margin":         {all, 0, need + need/3 + 1, 1, ""},
		"fits without a margin":      {all, need, need, 1, "delete the keys in parts of at most 374 keys and compact after each part"},
		"lease":                      {revoking(2), 0, need - 1, 1, "first delete its keys in parts"},
		"some keys on a full disk":   {deleting(2000, 2100), 0, 0, 0, ""},
		"no delete on a full disk":   {attaching(1, 0), 0, 0, 0, ""},
		"many keys on the same disk": {deleting(2000, 2500), 0, 0, 1, "deletes 500 keys"},
	} {
		free, measured, measurements = tc.free, tc.measured, 0
		held, err := admit(v, tc.request)
		s.Release(held)
		refused := status.Code(err) == codes.ResourceExhausted && strings.Contains(err.Error(), tc.refusal)
		if refused != (tc.refusal != "") || measurements != tc.measurements || s.inFlight.Load() != 0 {
			t.Errorf("%s: %v after %d measurements, and %d bytes stay reserved", name, err, measurements, s.inFlight.Load())
		}
	}

	free, measured = 0, need
	held, err := admit(v, deleting(2000, 2500))
	testkit.Must(t, err)
	if _, err := admit(v, deleting(2500, 3000)); err == nil {
		t.Error("two concurrent deletes count on the same space")
	}
	s.Release(held)

	other, users := *v, *v.Auth
	users.Enabled, other.Auth = true, &users
	request := revoking(2)
	request.Header = &pb.RequestHeader{Username: "ann"}
	if _, err := admit(&other, request); !errors.Is(err, apply.ErrPermissionDenied) {
		t.Errorf("another user's lease: got %v, want %v", err, apply.ErrPermissionDenied)
	}
}
