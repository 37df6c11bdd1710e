package server

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// The hand-written service has all methods of the generated one, also after an upgrade of etcd's API module.
func TestKVServiceMatchesTheGeneratedOne(t *testing.T) {
	if diff := cmp.Diff(&pb.KV_ServiceDesc, kvService(),
		cmpopts.IgnoreFields(grpc.ServiceDesc{}, "HandlerType"),
		cmpopts.IgnoreFields(grpc.MethodDesc{}, "Handler"),
		cmpopts.IgnoreFields(grpc.StreamDesc{}, "Handler"),
	); diff != "" {
		t.Errorf("-generated +served:\n%s", diff)
	}
}
