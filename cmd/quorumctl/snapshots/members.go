package snapshots

import (
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/values"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// The defaults of etcd's etcdutl.
const (
	defaultName    = "default"
	defaultPeerURL = "http://localhost:2380"
	defaultToken   = "etcd-cluster"
)

// members returns the members that the flags name: those of --initial-cluster, or one.
func (f *restoreFlags) members(name string) ([]apply.Member, error) {
	cluster, err := values.Members(f.cluster)
	if err != nil {
		return nil, exit.Errorf(exit.BadArgs, "--initial-cluster: %w", err)
	}
	var own []url.URL
	for _, word := range values.List(f.peerURLs) {
		u, err := values.URL(word)
		if err != nil {
			return nil, exit.Errorf(exit.BadArgs, "--initial-advertise-peer-urls: %w", err)
		}
		own = append(own, u)
	}
	if len(cluster) > 1 && (f.name != "" || f.peerURLs != "") {
		return nil, exit.Errorf(exit.BadArgs, "--name and --initial-advertise-peer-urls apply only to a one-member cluster, but "+
			"--initial-cluster has %d members: restoring once per member would create %d separate clusters", len(cluster), len(cluster)).
			Hint("run the restore once without these two flags, and copy the resulting directories to the members' machines")
	}
	if len(cluster) == 0 {
		cluster = []values.Member{{Name: name, PeerURLs: own}}
		if own == nil {
			cluster[0].PeerURLs = []url.URL{{Scheme: "http", Host: strings.TrimPrefix(defaultPeerURL, "http://")}}
		}
	}
	for _, m := range cluster {
		if len(cluster) > 1 && (!filepath.IsLocal(m.Name) || filepath.Base(m.Name) != m.Name || m.Name == ".") {
			return nil, exit.Errorf(exit.BadArgs, "--initial-cluster: the member name %q is not a valid directory name", m.Name)
		}
	}
	members, err := asMembers(cluster, exit.BadArgs)
	if err != nil {
		return nil, err
	}
	one := members[0]
	if len(members) == 1 && (f.name != "" && f.name != one.Name || own != nil && !slices.Equal(texts(own), one.PeerURLs)) {
		return nil, exit.Errorf(exit.BadArgs, "--name or --initial-advertise-peer-urls does not match --initial-cluster %s", f.cluster).
			Hint("omit --name and --initial-advertise-peer-urls")
	}
	return members, nil
}

// asMembers checks what would only show when a member starts. Its errors have the given exit code.
func asMembers(cluster []values.Member, code int) (members []apply.Member, err error) {
	owner := map[string]string{}
	for _, m := range cluster {
		for _, u := range m.PeerURLs {
			if err := checkPeerURL(u); err != nil {
				return nil, exit.Errorf(code, "the peer URL of %s: %w", display.Text(m.Name), err)
			}
			if other, taken := owner[u.String()]; taken {
				return nil, exit.Errorf(code, "--initial-cluster assigns %s to both %s and %s", u.String(), display.Text(other), display.Text(m.Name))
			}
			owner[u.String()] = m.Name
		}
		members = append(members, apply.Member{Name: m.Name, PeerURLs: texts(m.PeerURLs)})
	}
	return members, nil
}

func checkPeerURL(u url.URL) error {
	switch u.Scheme {
	case "unix", "unixs":
		return nil
	case "http", "https":
		if u.Hostname() != "" && u.Port() != "" && u.Path == "" {
			return nil
		}
		return fmt.Errorf("%s is not %s://HOST:PORT", u.String(), u.Scheme)
	}
	return fmt.Errorf("%s must begin with http:// or https://", u.String())
}

// texts returns URLs in the form in which a server compares them with its flags.
func texts(urls []url.URL) (texts []string) {
	for _, u := range urls {
		texts = append(texts, u.String())
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}
