package server

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// A member calls others as its flags say, if its cluster was founded without TLS. It never calls one without that has it.
func TestWhereOthersAreCalled(t *testing.T) {
	for _, tc := range []struct {
		state, listen, advertise string
		own, want                string
	}{
		{"nothing changed", "http://b:1", "http://b:1", "http://b:1", "http://a:1 https://c:1"},
		{"both on one port", "http://b:1 https://b:1", "http://b:1", "http://b:1", "https://a:1 http://a:1 https://c:1"},
		{"both on two ports", "http://b:1 https://b:2", "http://b:1", "http://b:1", "http://a:1 https://c:1"},
		{"both, after the change", "http://b:1 https://b:1", "https://b:1", "http://b:1", "https://a:1 https://c:1"},
		{"TLS alone", "https://b:1", "https://b:1", "http://b:1", "https://a:1 https://c:1"},
		{"founded with TLS, others without", "https://b:1", "https://b:1", "https://b:1", "http://a:1 https://c:1"},
	} {
		cfg := Config{ListenPeerURLs: parseAll(t, tc.listen), AdvertisePeerURLs: parseAll(t, tc.advertise)}
		if got := (&peerSchemes{Config: &cfg}).callAt([]string{"http://a:1", "https://c:1"}, []string{tc.own}); strings.Join(got, " ") != tc.want {
			t.Errorf("%s: %q, want %s", tc.state, got, tc.want)
		}
	}
	if secure, plain := twin("unix:///run/a"); !plain || secure != "unixs:///run/a" {
		t.Errorf("a socket with TLS is %s", secure)
	}
}

func parseAll(t *testing.T, list string) (urls []url.URL) {
	t.Helper()
	for text := range strings.SplitSeq(list, " ") {
		u, err := url.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		urls = append(urls, *u)
	}
	return urls
}

// A directory stays that of its member when the flags add TLS, for all members or for some. They cannot take it away.
func TestFlagsThatAddTLS(t *testing.T) {
	const list = "a=a:1,b=b:1,c=c:1"
	with := func(secure ...string) Config {
		cfg := flagsOf("a", "t", list)
		for _, m := range cfg.InitialCluster {
			if slices.Contains(secure, m.Name) {
				m.PeerURLs[0].Scheme = "https"
			}
		}
		return cfg
	}
	for _, tc := range []struct {
		founded, now Config
		refused      bool
	}{
		{with(), with("a", "b", "c"), false},
		{with(), with("a"), false},
		{with("b"), with("a", "b", "c"), false},
		{with("a", "b", "c"), with(), true},
	} {
		was := newFounding(tc.founded)
		files := memfs.New(1, t.TempDir())
		id := wal.Identity{ClusterID: was.clusterID, MemberID: was.memberID, Bootstrap: apply.EncodeMembers(was.members)}
		if err := wal.CreateIdentity(files, id); err != nil {
			t.Fatal(err)
		}
		got, err := newFounding(tc.now).settle(t.Context(), tc.now, files, fakeOthers{}, hclog.NewNullLogger())
		if same := got.memberID == was.memberID && got.clusterID == was.clusterID; (err != nil) != tc.refused || err == nil && !same {
			t.Errorf("founded with %v, started with %v: %v", tc.founded.InitialCluster, tc.now.InitialCluster, err)
		}
	}
}
