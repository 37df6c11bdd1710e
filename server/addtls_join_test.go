package server

import (
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// A member that joins after the change to TLS dials and lists the older members with https://, as the first membership in its identity
// file has them. A member that really has no TLS keeps its URL.
func TestJoinAfterChangeToTLS(t *testing.T) {
	members := func(older string) []apply.Member {
		return []apply.Member{
			{ID: 1, PeerURLs: []string{older}}, {ID: 2, PeerURLs: []string{"http://plain:1"}}, {ID: 3, PeerURLs: []string{"https://new:1"}},
		}
	}
	state, received := members("http://older:1"), members("https://older:1")
	cfg := newPeerSchemes(&Config{ListenPeerURLs: parseAll(t, "https://new:1"), AdvertisePeerURLs: parseAll(t, "https://new:1")}, received)
	for i, m := range cfg.reached(state, 3) {
		want := received[i].PeerURLs
		if dialed := cfg.callAt(state[i].PeerURLs, state[2].PeerURLs); !slices.Equal(dialed, want) || !slices.Equal(m.PeerURLs, want) {
			t.Errorf("member %d is dialed at %q and listed at %q, want %q", m.ID, dialed, m.PeerURLs, want)
		}
	}
}
