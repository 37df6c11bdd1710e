package local

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/admin"
	"github.com/quorumkv/quorumkv/internal/fault"
)

// partitionTimeout limits the calls to one node.
const partitionTimeout = 10 * time.Second

// Partition makes each of the given nodes drop its peer traffic with the nodes on other sides, in both directions and for ttl. A node without
// a side is on side 0, so an empty map ends the partition. The nodes must accept the drill token.
func (c *Cluster) Partition(ctx context.Context, token string, sides map[*Node]int, ttl time.Duration, nodes ...*Node) error {
	for _, n := range nodes {
		if err := c.setSide(ctx, token, sides, ttl, n); err != nil {
			return fmt.Errorf("change the links of %s: %w", n.Name, err)
		}
	}
	return nil
}

func (c *Cluster) setSide(ctx context.Context, token string, sides map[*Node]int, ttl time.Duration, n *Node) error {
	ctx, cancel := context.WithTimeout(ctx, partitionTimeout)
	defer cancel()
	client, err := c.dial(ctx, n.ClientURL(), false)
	if err != nil {
		return err
	}
	var rules fault.Rules
	if len(sides) > 0 {
		list, err := client.MemberList(ctx, clientv3.WithSerializable()) // needs no quorum
		if err != nil {
			return err
		}
		for _, m := range list.Members {
			isCutOff := func(peer *Node) bool { return sides[peer] != sides[n] && slices.Contains(m.PeerURLs, peer.PeerURL()) }
			if slices.ContainsFunc(c.Nodes(), isCutOff) {
				rules.Links = append(rules.Links, fault.Link{Peer: m.ID, In: true, Out: true, Drop: 1})
			}
		}
	}
	return admin.SetFaults(ctx, client.ActiveConnection(), token, rules, ttl)
}
