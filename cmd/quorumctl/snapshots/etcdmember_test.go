//go:build !windows

package snapshots

import (
	"slices"
	"testing"
)

// The expected IDs are from the log of etcdutl 3.7.4.
func TestIDsAreEtcds(t *testing.T) {
	for _, c := range []struct {
		flags           restoreFlags
		cluster, member uint64
		voters          []uint64
	}{
		{
			restoreFlags{name: defaultName, cluster: "default=" + defaultPeerURL, peerURLs: defaultPeerURL, token: defaultToken},
			0xcdf818194e3a8c32, 0x8e9e05c52164694d, []uint64{0x8e9e05c52164694d},
		},
		{
			restoreFlags{name: "n2", peerURLs: "http://10.0.0.2:2380,http://10.0.0.12:2380", token: "tok",
				cluster: "n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=https://[fd00::3]:2380,n2=http://10.0.0.12:2380"},
			0x45207f3dde83f105, 0x12b80770463cb84a, []uint64{0x12b80770463cb84a, 0x8e025561e23dbde6, 0x98521e8c6c48c6da},
		},
	} {
		got, err := c.flags.etcdMember()
		if err != nil {
			t.Fatal(err)
		}
		var voters []uint64
		for _, m := range got.Voters {
			voters = append(voters, m.ID)
		}
		if got.ClusterID != c.cluster || got.MemberID != c.member || !slices.Equal(voters, c.voters) {
			t.Errorf("%s: cluster %x, member %x, voters %x; want %x, %x, %x", c.flags.cluster, got.ClusterID, got.MemberID, voters,
				c.cluster, c.member, c.voters)
		}
	}
}
