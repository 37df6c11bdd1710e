package diagnosis

import (
	"net/netip"
	"net/url"
	"slices"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
)

// OpenPeerPorts is the rule for a cluster with authentication, whose users and roles do not apply to the peer port. open are the peer URLs
// that demand no certificate. The rule is not part of [Findings], because it says nothing about health, on which restarts and drills depend.
func OpenPeerPorts(open []url.URL) []diagrpc.Finding {
	var exposed []string
	for _, u := range open {
		if onNetwork(u) {
			exposed = append(exposed, u.String())
		}
	}
	if len(exposed) == 0 {
		return nil
	}
	slices.Sort(exposed)
	return []finding{newFinding(false, "open-peer-port", "",
		"Authentication is enabled, but anyone who reaches "+display.List(slices.Compact(exposed))+" can read and change all keys without a user.",
		"Use only https:// peer URLs, with --peer-trusted-ca-file. Until then, let a firewall admit only the members to the peer ports.")}
}

func onNetwork(u url.URL) bool {
	if u.Scheme != "http" && u.Scheme != "https" {
		return false
	}
	if address, err := netip.ParseAddr(u.Hostname()); err == nil {
		return !address.IsLoopback()
	}
	return u.Hostname() != "localhost"
}
