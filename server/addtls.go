package server

import (
	"net/url"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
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

func newPeerSchemes(cfg *Config, who founding, files env.FS) *peerSchemes {
	c, first := &peerSchemes{Config: cfg}, who.members
	if id, err := wal.LoadIdentity(files); err == nil {
		first, _ = apply.DecodeMembers(id.Bootstrap) // the node reports an identity that cannot be decoded
	}
	for _, m := range first {
		c.firstPeerURLs = append(c.firstPeerURLs, m.PeerURLs...)
	}
	return c
}

// effective returns the URL with TLS if the cluster has changed to it, and otherwise the URL that the state has.
func (c *peerSchemes) effective(recorded string, changed bool) string {
	if secure, _ := twin(recorded); changed || slices.Contains(c.firstPeerURLs, secure) {
		return secure
	}
	return recorded
}

// twin returns the URL of the same address with TLS, and whether u is one without.
func twin(u string) (string, bool) {
	for plain, secure := range map[string]string{"http://": "https://", "unix://": "unixs://"} {
		if place, ok := strings.CutPrefix(u, plain); ok {
			return secure + place, true
		}
	}
	return u, false
}

// addsTLS tells whether the flags announce this member with TLS, and the state names it at own without.
func (c *Config) addsTLS(own []string) bool {
	return !slices.ContainsFunc(c.AdvertisePeerURLs, func(u url.URL) bool { return !port.Secure(u) }) &&
		slices.ContainsFunc(own, func(u string) bool { _, plain := twin(u); return plain })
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
		if secure, plain := twin(u); plain && both {
			urls = append(urls, secure)
		}
		urls = append(urls, u)
	}
	return urls
}

// reached returns the members as lists of them show them: with TLS once the cluster has changed to it.
func (c *peerSchemes) reached(members []apply.Member, self uint64) []apply.Member {
	changed := c.addsTLS(peerURLsOf(members, self))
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

func peerURLsOf(members []apply.Member, id uint64) []string {
	if i := slices.IndexFunc(members, func(m apply.Member) bool { return m.ID == id }); i >= 0 {
		return members[i].PeerURLs
	}
	return nil
}
