package server

import (
	"net/url"
	"strings"
	"testing"
)

func TestAdvertisedURLsFollowTheListeners(t *testing.T) {
	parse := func(text string) (urls []url.URL) {
		for _, host := range strings.Fields(text) {
			urls = append(urls, url.URL{Scheme: "http", Host: host})
		}
		return urls
	}
	const byDefault = "127.0.0.1:2379"
	for _, c := range []struct{ listen, given, want string }{
		{"10.0.0.1:7", byDefault, "10.0.0.1:7"},
		{"10.0.0.1:7", "", "10.0.0.1:7"},
		{"0.0.0.0:0 [::]:8", byDefault, "127.0.0.1:0 127.0.0.1:8"},
		{"0.0.0.0:7", "kv.example.com:9", "kv.example.com:9"},
		{"0.0.0.0:2379 10.0.0.1:7", byDefault, byDefault},
	} {
		if got := advertisedFor(parse(c.listen), parse(c.given), parse(byDefault)[0]); joinURLs(got) != joinURLs(parse(c.want)) {
			t.Errorf("listening at %s, given %q: %s, want %s", c.listen, c.given, joinURLs(got), c.want)
		}
	}
}
