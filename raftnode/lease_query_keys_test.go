package raftnode_test

import (
	"strings"
	"testing"
)

// A query must not combine the TTL of one lease with the keys of a later lease that has the same ID.
func TestQueryKeysBelongToTheSameGrant(t *testing.T) {
	s := play(t, "cluster nodes=3; tick all n=10; grant 1 1 ttl=600; attach 1 1 old; tick all n=2")
	out := s.play(t, `hold type=MsgReadIndexResp; remaining 2 1; hold-lane 2 apply
		revoke 1 1; grant 1 1 ttl=5; attach 1 1 new; tick all; release; release-lane 2 apply; tick all`)
	if strings.Contains(out, `of 600 s, keys ["new"]`) {
		t.Errorf("the response mixes two leases:\n%s", out)
	}
}
