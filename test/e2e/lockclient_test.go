package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	electionpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lockpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// lockClient treats locks and elections alike, through gRPC or the JSON gateway.
type lockClient struct {
	cluster           *cluster.Cluster
	election, gateway bool
}

func lockClients(c *cluster.Cluster) []lockClient {
	return []lockClient{{c, false, false}, {c, false, true}, {c, true, false}, {c, true, true}}
}

func (l lockClient) method() string {
	if l.election {
		return "Campaign"
	}
	return "Lock"
}

func (l lockClient) String() string {
	if l.gateway {
		return l.method() + "-gateway"
	}
	return l.method() + "-gRPC"
}

// acquire calls Lock or Campaign. The result's Rev is at least the key's create revision, and the key existed at Rev.
func (l lockClient) acquire(ctx context.Context, node int, name string, lease int64) (*electionpb.LeaderKey, error) {
	if l.election {
		var resp electionpb.CampaignResponse
		// A retry on another member also replaces the value.
		req := &electionpb.CampaignRequest{Name: []byte(name), Lease: lease, Value: fmt.Append(nil, node)}
		err := l.call(ctx, node, "/v3electionpb.Election/Campaign", "/v3/election/campaign", req, &resp)
		return resp.Leader, err
	}
	var resp lockpb.LockResponse
	err := l.call(ctx, node, "/v3lockpb.Lock/Lock", "/v3/lock/lock", &lockpb.LockRequest{Name: []byte(name), Lease: lease}, &resp)
	return &electionpb.LeaderKey{Key: resp.Key, Rev: resp.Header.GetRevision()}, err
}

// release calls Unlock or Resign.
func (l lockClient) release(ctx context.Context, node int, held *electionpb.LeaderKey) error {
	if l.election {
		return l.call(ctx, node, "/v3electionpb.Election/Resign", "/v3/election/resign",
			&electionpb.ResignRequest{Leader: held}, &electionpb.ResignResponse{})
	}
	return l.call(ctx, node, "/v3lockpb.Lock/Unlock", "/v3/lock/unlock", &lockpb.UnlockRequest{Key: held.Key}, &lockpb.UnlockResponse{})
}

// keyExists reports whether the key that acquire returned has not been deleted since.
func (l lockClient) keyExists(ctx context.Context, node int, held *electionpb.LeaderKey) (bool, error) {
	resp, err := l.cluster.Client(node).Get(ctx, string(held.Key))
	return err == nil && len(resp.Kvs) == 1 && resp.Kvs[0].CreateRevision <= held.Rev, err
}

func (l lockClient) call(ctx context.Context, node int, method, path string, req, resp proto.Message) error {
	if !l.gateway {
		return l.cluster.Client(node).ActiveConnection().Invoke(ctx, method, req, resp)
	}
	body, err := protojson.Marshal(req)
	if err != nil {
		return err
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, l.cluster.Nodes[node].ClientURL()+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	reply, err := http.DefaultClient.Do(post)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if body, err = io.ReadAll(reply.Body); err != nil {
		return err
	}
	if reply.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", reply.Status, body)
	}
	return protojson.Unmarshal(body, resp)
}
