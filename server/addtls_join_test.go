package server

import (
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// A member that joins after the change to TLS dials and lists the older members with https://, also after a restart. A member that
// really has no TLS keeps its URL.
func TestJoinAfterChangeToTLS(t *testing.T) {
	members := func(older string) []apply.Member {
		return []apply.Member{
			{ID: 1, PeerURLs: []string{older}}, {ID: 2, PeerURLs: []string{"http://plain:1"}}, {ID: 3, PeerURLs: []string{"https://new:1"}},
		}
	}
	state, received := members("http://older:1"), members("https://older:1")
	files := memfs.New(1, t.TempDir())
	check := func(when string, who founding) {
		cfg := newPeerSchemes(&Config{ListenPeerURLs: parseAll(t, "https://new:1"), AdvertisePeerURLs: parseAll(t, "https://new:1")}, who, files)
		for i, m := range cfg.reached(state, 3) {
			want := received[i].PeerURLs
			if dialed := cfg.callAt(state[i].PeerURLs, state[2].PeerURLs); !slices.Equal(dialed, want) || !slices.Equal(m.PeerURLs, want) {
				t.Errorf("%s: member %d is dialed at %q and listed at %q, want %q", when, m.ID, dialed, m.PeerURLs, want)
			}
		}
	}
	check("first start", founding{members: received})
	if err := wal.CreateIdentity(files, wal.Identity{ClusterID: 1, MemberID: 3, Bootstrap: apply.EncodeMembers(received)}); err != nil {
		t.Fatal(err)
	}
	check("restart", founding{})
}
