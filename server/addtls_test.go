package server

import (
	"net/url"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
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
	if secure, plain := peerurl.WithTLS("unix:///run/a"); !plain || secure != "unixs:///run/a" {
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
