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
	s, list, notes := withoutEtcdLearners(ctx, s, list)
	given, err := identify(ctx, s, list)
	if err != nil {
		return nil, err
	}
	advertised := advertisedEndpoints(ctx, s, list)
	maps.DeleteFunc(given, func(id uint64, _ string) bool { return advertised[id] != "" })
	if err := refuseLoadBalancers(ctx, s, given); err != nil {
		return nil, err
	}
	slices.SortStableFunc(list, func(a, b *pb.Member) int { return strings.Compare(a.Name, b.Name) })
	endpoints := make([]string, len(list))
	for i, m := range list {
		if endpoints[i] = cmp.Or(advertised[m.ID], given[m.ID], cmp.Or(s.ClientURLs(m)...)); endpoints[i] == "" {
			return nil, fmt.Errorf("member %x has not been started yet, or is still copying the data; a drill needs all members", m.ID)
		}
	}
	if refused := s.CheckTrust(endpoints); refused != nil {
		return nil, refused
	}
	c := &remoteCluster{remote.New(token), s, token == ""}
	for i, m := range list {
		if err := c.add(m, endpoints[i]); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return &Cluster{Cluster: c, Connector: c, Close: c.Close, notes: notes}, nil
}

// add makes a client of a member.
func (c *remoteCluster) add(m *pb.Member, endpoint string) error {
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

// memberIDs asks every endpoint which member it leads to, over a new connection.
func memberIDs(ctx context.Context, s connection.Settings, endpoints []string) ([]uint64, []*exit.Error) {
	ids, failures := make([]uint64, len(endpoints)), make([]*exit.Error, len(endpoints))
	var questions sync.WaitGroup
	for i, endpoint := range endpoints {
		questions.Go(func() {
			failures[i] = s.Inspecting().Ask(ctx, []string{endpoint}, func(ctx context.Context, c *connection.Session) error {
				remote := clientv3.RetryMaintenanceClient(c.Client, c.ActiveConnection()) // c.Status would dial a second connection
				r, err := clientv3.NewMaintenanceFromMaintenanceClient(remote, c.Client).Status(ctx, endpoint)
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

// refuseLoadBalancers returns an error if further connections to an endpoint lead to another member. It connects one at a time, because
// concurrent connections could take the same turns in a round robin as before.
func refuseLoadBalancers(ctx context.Context, s connection.Settings, endpoints map[uint64]string) error {
	for id, endpoint := range endpoints {
		for range 2 {
			ids, failures := memberIDs(ctx, s, []string{endpoint})
			if failures[0] != nil {
				return failures[0]
			}
			if ids[0] != id {
				return fmt.Errorf("%s leads to several members, and member %x cannot be used at its advertised client URLs; "+
					"give --endpoints the members' own addresses, without a load balancer", endpoint, id)
			}
		}
	}
	return nil
}

// advertisedEndpoints returns the advertised URLs that lead to their members, by member ID. The user's endpoints may be a load balancer's.
func advertisedEndpoints(ctx context.Context, s connection.Settings, members []*pb.Member) map[uint64]string {
	owners := map[string][]uint64{}
	for _, m := range members {
		for _, url := range m.ClientURLs {
			owners[url] = append(owners[url], m.ID)
		}
	}
	urls := slices.Sorted(maps.Keys(owners))
	s.CommandTimeout = min(s.CommandTimeout, max(s.Spec.DialTimeout, 2*time.Second)) // advertised URLs are often unreachable from outside
	endpoints := map[uint64]string{}
	ids, _ := memberIDs(ctx, s, urls)
	for i, url := range urls {
		if slices.Equal(owners[url], []uint64{ids[i]}) { // a shared URL may lead to another member next time
			endpoints[ids[i]] = url
		}
	}
	return endpoints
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

var errNoToken = errors.New("the member requires a drill token: pass it with --drills-token or QUORUMCTL_DRILLS_TOKEN; " + admin.TokenHint)

// SetFaults implements drill.Cluster.
func (c *remoteCluster) SetFaults(ctx context.Context, i int, rules fault.Rules, ttl time.Duration) error {
	err := c.Cluster.SetFaults(ctx, i, rules, ttl)
	if c.noToken && errors.Is(err, admin.ErrToken) {
		return errNoToken
	}
	return err
}
