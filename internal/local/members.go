package local

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// client returns a client of these nodes, for the caller to close.
func (c *Cluster) client(ctx context.Context, nodes ...*Node) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Context: ctx, Endpoints: clientURLs(nodes), TLS: c.ClientTLS(), Logger: zap.NewNop()})
}

// Members asks some nodes who belongs to the cluster, and returns the ids of all nodes that do.
func (c *Cluster) Members(ctx context.Context, asked ...*Node) (map[*Node]uint64, error) {
	client, err := c.client(ctx, asked...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	list, err := client.MemberList(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the members of the local cluster: %w", err)
	}
	ids := map[*Node]uint64{}
	for _, n := range c.Nodes() {
		for _, m := range list.Members {
			// A member that has just started may not have told its name yet.
			if slices.Contains(m.PeerURLs, n.PeerURL()) {
				ids[n] = m.ID
			}
		}
	}
	return ids, nil
}

// Learners returns the nodes that say that they are learners, and whether all nodes responded within a second.
func (c *Cluster) Learners(ctx context.Context) (learners []*Node, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	nodes := c.Nodes()
	values := make([]string, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() { values[i] = n.metric(ctx, "etcd_server_is_learner") })
	}
	asking.Wait()
	for i, n := range nodes {
		if values[i] == "1" {
			learners = append(learners, n)
		}
	}
	return learners, !slices.Contains(values, "")
}

// HasUsers tells whether authentication is on: then a node can only join once the user root has added it.
func (c *Cluster) HasUsers(ctx context.Context) (bool, error) {
	client, err := c.client(ctx, c.Nodes()...)
	if err != nil {
		return false, err
	}
	defer client.Close()
	status, err := client.AuthStatus(ctx)
	if err != nil {
		return false, fmt.Errorf("check whether authentication is enabled: %w", err)
	}
	return status.Enabled, nil
}

// Expel has the nodes that stay remove another one from the cluster, for good. If one that does not stay leads, it hands leadership over
// first. There is no error if the node was no member.
func (c *Cluster) Expel(ctx context.Context, n *Node, stay []*Node) error {
	ids, err := c.Members(ctx, stay...)
	if err != nil || ids[n] == 0 {
		return err
	}
	if leader := c.Leader(ctx); leader != nil && !slices.Contains(stay, leader) {
		if err := c.handOver(ctx, leader, stay, ids); err != nil {
			return err
		}
	}
	client, err := c.client(ctx, stay...)
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = client.MemberRemove(ctx, ids[n])
	return err
}

// handOver moves leadership to the first of some nodes that takes it.
func (c *Cluster) handOver(ctx context.Context, leader *Node, to []*Node, ids map[*Node]uint64) error {
	client, err := c.client(ctx, leader)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, next := range to {
		if _, err = client.MoveLeader(ctx, ids[next]); err == nil {
			return nil
		}
	}
	return fmt.Errorf("transfer leadership from %s: %w", leader.Name, err)
}
