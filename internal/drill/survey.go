package drill

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/judge/survey"
)

// judge asks every member through the load's connection to it. The witnesses are in the order of the members.
func (r *run) judge(ctx context.Context, q survey.Questions) judge.Result {
	var endpoints []string
	for _, m := range r.members {
		endpoints = append(endpoints, m.Endpoint)
	}
	dial := func(_ context.Context, endpoint string, _ bool, _ ...grpc.DialOption) (*clientv3.Client, error) {
		return r.client(slices.Index(endpoints, endpoint)), nil
	}
	return survey.Surveyor{Dial: dial, Timeout: r.askTimeout()}.Judge(ctx, endpoints, q)
}
