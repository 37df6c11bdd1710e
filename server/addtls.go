package server

import (
	"net/url"
	"slices"

	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/server/internal/bootstrap"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// A cluster that was founded without TLS can change to it, one member after the other. Its state goes on naming http:// URLs of the
// members, and their ids are made of them. So each member goes by its own flags when it calls the others. A member that joins
// after the change has https:// in the state, so its flags show no change. It goes by the member list that it received when it joined.

// peerSchemes decides which peer URLs have changed to TLS.
type peerSchemes struct {
	*Config
	// firstPeerURLs are the peer URLs with which the data directory was created, or is about to be.
	firstPeerURLs []string
}

func newPeerSchemes(cfg *Config, first []apply.Member) *peerSchemes {
	c := &peerSchemes{Config: cfg}
	for _, m := range first {
		c.firstPeerURLs = append(c.firstPeerURLs, m.PeerURLs...)
	}
	return c
}

// effective returns the URL with TLS if the cluster has changed to it, and otherwise the URL that the state has.
func (c *peerSchemes) effective(recorded string, changed bool) string {
	if secure, _ := peerurl.WithTLS(recorded); changed || slices.Contains(c.firstPeerURLs, secure) {
		return secure
	}
	return recorded
}

// addsTLS tells whether the flags announce this member with TLS, and the state names it at own without.
func (c *Config) addsTLS(own []string) bool {
	return !slices.ContainsFunc(c.AdvertisePeerURLs, func(u url.URL) bool { return !port.Secure(u) }) &&
		slices.ContainsFunc(own, func(u string) bool { _, plain := peerurl.WithTLS(u); return plain })
}

// callAt returns the URLs at which this member calls one that the state has at recorded. own is its own place there. If it speaks both
// on one port, the change is under way: then others may already want TLS, or may not have it yet.
func (c *peerSchemes) callAt(recorded, own []string) []string {
	both := slices.ContainsFunc(c.ListenPeerURLs, func(u url.URL) bool {
		return port.Secure(u) && slices.ContainsFunc(c.ListenPeerURLs, func(other url.URL) bool {
			return !port.Secure(other) && port.Place(other) == port.Place(u)
		})
	})
	changed := c.addsTLS(own)
	var urls []string
	for _, u := range recorded {
		u = c.effective(u, changed)
		if secure, plain := peerurl.WithTLS(u); plain && both {
			urls = append(urls, secure)
		}
		urls = append(urls, u)
	}
	return urls
}

// reached returns the members as lists of them show them: with TLS once the cluster has changed to it.
func (c *peerSchemes) reached(members []apply.Member, self uint64) []apply.Member {
	changed := c.addsTLS(bootstrap.PeerURLsOf(members, self))
	members = slices.Clone(members)
	for i := range members {
		m := &members[i]
		m.PeerURLs = slices.Clone(m.PeerURLs)
		for j, u := range m.PeerURLs {
			m.PeerURLs[j] = c.effective(u, changed)
		}
	}
	return members
}
