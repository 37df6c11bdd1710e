package drills

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/drill"
	"github.com/quorumkv/quorumkv/internal/drill/admin"
	"github.com/quorumkv/quorumkv/internal/drill/remote"
	"github.com/quorumkv/quorumkv/internal/fault"
)

// remoteCluster is a running cluster whose drill token may not have been given.
type remoteCluster struct {
	*remote.Cluster
	settings connection.Settings
	noToken  bool
}

// reachMembers finds all members of the cluster that the endpoints belong to.
func reachMembers(ctx context.Context, s connection.Settings, token string) (*Cluster, error) {
	if len(s.Spec.Endpoints) == 0 {
		return nil, connection.NoEndpoints()
	}
	list, failed := s.Members(ctx)
	if failed != nil {
		return nil, failed
	}
	given, err := identify(ctx, s, list)
	if err != nil {
		return nil, err
	}
	if len(given) != len(list) || len(given) != len(s.Spec.Endpoints) { // unless the user has listed exactly one endpoint for each member
		preferAdvertised(ctx, s, list, given)
	}
	slices.SortStableFunc(list, func(a, b *pb.Member) int { return strings.Compare(a.Name, b.Name) })
	c := &remoteCluster{remote.New(token), s, token == ""}
	for _, m := range list {
		if err := c.add(m, given[m.ID]); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return &Cluster{Cluster: c, Connector: c, Close: c.Close}, nil
}

// add makes a client of a member, at an endpoint that is known to be its, or else "".
func (c *remoteCluster) add(m *pb.Member, endpoint string) error {
	if endpoint == "" {
		if len(m.ClientURLs) == 0 {
			return fmt.Errorf("member %x has not been started yet, or is still copying the data; a drill needs all members", m.ID)
		}
		endpoint = m.ClientURLs[0]
	}
	client, err := c.open(endpoint)
	if err != nil {
		return err
	}
	c.Add(drill.Member{Name: m.Name, ID: m.ID, Endpoint: endpoint, PeerURL: cmp.Or(m.PeerURLs...)}, client)
	return nil
}

// Connect implements drill.Connector.
func (c *remoteCluster) Connect(i int) (*clientv3.Client, error) {
	return c.open(c.Members()[i].Endpoint)
}

func (c *remoteCluster) open(endpoint string) (*clientv3.Client, error) {
	session, failed := c.settings.Open([]string{endpoint}, remote.Reconnect)
	if failed != nil {
		return nil, failed
	}
	return session.Client, nil
}

// memberIDs asks every endpoint which member it leads to.
func memberIDs(ctx context.Context, s connection.Settings, endpoints []string) ([]uint64, []*exit.Error) {
	ids, failures := make([]uint64, len(endpoints)), make([]*exit.Error, len(endpoints))
	var questions sync.WaitGroup
	for i, endpoint := range endpoints {
		questions.Go(func() {
			failures[i] = s.Ask(ctx, []string{endpoint}, func(ctx context.Context, c *connection.Session) error {
				r, err := c.Status(ctx, endpoint)
				if err == nil {
					ids[i] = r.Header.MemberId
				}
				return err
			})
		})
	}
	questions.Wait()
	return ids, failures
}

// preferAdvertised replaces the endpoint of a member, which may be a load balancer's, by an advertised URL that leads to that member.
func preferAdvertised(ctx context.Context, s connection.Settings, members []*pb.Member, endpoints map[uint64]string) {
	owners := map[string][]uint64{}
	for _, m := range members {
		for _, url := range m.ClientURLs {
			owners[url] = append(owners[url], m.ID)
		}
	}
	urls := slices.Sorted(maps.Keys(owners))
	s.CommandTimeout = min(s.CommandTimeout, 2*time.Second) // advertised URLs are often unreachable from outside
	ids, _ := memberIDs(ctx, s, urls)
	for i, url := range urls {
		if slices.Equal(owners[url], []uint64{ids[i]}) { // a shared URL may lead to another member next time
			endpoints[ids[i]] = url
		}
	}
}

// identify returns the user's endpoints by member ID.
func identify(ctx context.Context, s connection.Settings, members []*pb.Member) (map[uint64]string, error) {
	endpoints := s.Spec.Endpoints
	ids, failures := memberIDs(ctx, s, endpoints)
	given := map[uint64]string{}
	for i, id := range ids {
		switch {
		case failures[i] != nil:
			return nil, failures[i]
		case !slices.ContainsFunc(members, func(m *pb.Member) bool { return m.ID == id }):
			return nil, fmt.Errorf("%s is member %x, which is not in the same cluster as the other endpoints; specify endpoints of one "+
				"cluster", endpoints[i], id)
		case given[id] == "":
			given[id] = endpoints[i]
		}
	}
	return given, nil
}

var errNoToken = errors.New("the member requires a drill token: pass it with --drills-token or QUORUMCTL_DRILLS_TOKEN; use the value of " +
	"the member's --drills-token, or the token that it logged at startup")

// SetFaults implements drill.Cluster.
func (c *remoteCluster) SetFaults(ctx context.Context, i int, rules fault.Rules, ttl time.Duration) error {
	err := c.Cluster.SetFaults(ctx, i, rules, ttl)
	if c.noToken && errors.Is(err, admin.ErrToken) {
		return errNoToken
	}
	return err
}
