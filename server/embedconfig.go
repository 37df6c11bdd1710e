package server

import (
	"errors"
	"net/url"
	"slices"
)

// deriveAddresses fills in the advertised URLs and the initial cluster that the caller of Start has left empty or at their defaults. It
// does not write to the caller's slices.
func (c *Config) deriveAddresses() error {
	defaults := DefaultConfig()
	c.AdvertiseClientURLs = advertisedFor(c.ListenClientURLs, c.AdvertiseClientURLs, defaults.AdvertiseClientURLs[0])
	c.AdvertisePeerURLs = advertisedFor(c.ListenPeerURLs, c.AdvertisePeerURLs, defaults.AdvertisePeerURLs[0])
	isDefault := func(m InitialMember) bool {
		return (m.Name == defaults.Name || m.Name == c.Name) && slices.Equal(m.PeerURLs, defaults.AdvertisePeerURLs)
	}
	if len(c.InitialCluster) == 0 || len(c.InitialCluster) == 1 && isDefault(c.InitialCluster[0]) {
		c.InitialCluster = []InitialMember{{Name: c.Name, PeerURLs: c.AdvertisePeerURLs}}
	}
	return errors.Join(
		checkPortZero("advertise-client-urls", c.AdvertiseClientURLs, c.ListenClientURLs),
		checkPortZero("initial-advertise-peer-urls", c.AdvertisePeerURLs, c.ListenPeerURLs))
}

// advertisedFor returns the URLs to advertise. It keeps the given ones unless they are empty, or are a default at which the member does
// not listen.
func advertisedFor(listen, given []url.URL, byDefault url.URL) []url.URL {
	derived := slices.Clone(listen)
	for i := range derived {
		if u := &derived[i]; u.Hostname() == "0.0.0.0" || u.Hostname() == "::" {
			u.Host = "127.0.0.1:" + u.Port()
		}
	}
	if len(given) == 0 || len(given) == 1 && given[0] == byDefault && !slices.Contains(derived, byDefault) {
		return derived
	}
	return given
}

// checkPortZero rejects an advertised port 0 that no listener resolves.
func checkPortZero(setting string, advertised, listen []url.URL) error {
	isTCP := func(u url.URL) bool { return u.Scheme == "http" || u.Scheme == "https" }
	for i, u := range advertised {
		if isTCP(u) && u.Port() == "0" && (i >= len(listen) || !isTCP(listen[i])) {
			return wrong(setting, "%s: port 0 stands for the port of the listen URL at the same position, and there is no TCP address at "+
				"position %d: list both in the same order", u.String(), i+1)
		}
	}
	return nil
}
