package tls

import (
	"context"
	"crypto/tls"
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestAuto runs members that make their own certificates, also after a restart.
func TestAuto(t *testing.T) {
	c := cluster.Start(t, cluster.Config{
		Program: cluster.QuorumKV(t), Secure: true, Flags: []string{"--auto-tls", "--peer-auto-tls"},
		TLS: &tls.Config{InsecureSkipVerify: true}, // nobody can verify them
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for _, n := range c.Nodes {
		if _, err := c.Client().Put(ctx, "k", n.Name); err != nil {
			t.Fatal(err)
		}
		n.Stop()
		n.Restart()
	}
	if revision := c.AwaitEqual(); revision != 4 {
		t.Errorf("revision %d after three puts", revision)
	}
}
