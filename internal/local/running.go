package local

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/judge/survey"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// Responding returns how many of these nodes respond at their client URLs, whichever process has started them. It takes a second at most.
func (c *Cluster) Responding(ctx context.Context, nodes ...*Node) int {
	surveyor := survey.Surveyor{OthersTimeout: time.Second, Dial: c.dial}
	for _, n := range nodes {
		surveyor.Others = append(surveyor.Others, n.ClientURL())
	}
	witnesses := surveyor.Judge(ctx, nil, survey.Questions{}).Witnesses
	return len(slices.DeleteFunc(witnesses, func(w judge.Witness) bool { return w.Condition() == judge.Silent }))
}

func (c *Cluster) dial(ctx context.Context, endpoint string, _ bool, options ...grpc.DialOption) (*clientv3.Client, error) {
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, TLS: c.ClientTLS(), Logger: zap.NewNop(), DialOptions: append(options, apiext.InspectionOptions()...),
	})
	if err == nil {
		context.AfterFunc(ctx, func() { client.Close() })
	}
	return client, err
}
