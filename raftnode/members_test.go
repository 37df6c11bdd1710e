package raftnode_test

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// TestMembersComeAndGo has more members come and go, one after the other, than a member can remember at a time.
func TestMembersComeAndGo(t *testing.T) {
	c := newCluster(t, 1, raftnode.Config{})
	n := c.nodes[0]
	for id := uint64(2); id < wal.MaxPeers+5; id++ {
		add := &apply.Change{Kind: apply.AddMember, Member: id, PeerURLs: []string{peerURL(id)}}
		n.propose("add", add.Request())
		c.settle()
		h := peerpb.Hello{Boot: peerpb.Boot{Incarnation: [16]byte{byte(id)}, Epoch: 1, Nonce: id}, Runs: []uint64{id}, Term: 1, Level: apply.MaxLevel}
		n.raft.Admit(id, h, func(err error) {
			if err != nil {
				t.Errorf("member %d is not admitted: %v", id, err)
			}
		})
		c.settle()
		c.tick(2, n)
		n.propose("remove", (&apply.Change{Kind: apply.RemoveMember, Member: id}).Request())
		c.settle()
		c.tick(2, n)
		if out := c.take(); !strings.Contains(out, "add: done") || !strings.Contains(out, "remove: done") || t.Failed() {
			t.Fatal(out)
		}
	}
}
