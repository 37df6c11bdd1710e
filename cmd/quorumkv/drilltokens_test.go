package main

import (
	"crypto/tls"
	"testing"

	"github.com/quorumkv/quorumkv/server/ui"
	"github.com/quorumkv/quorumkv/storage/apply"
)

func TestWebDrillKeepsItsTokensInTLS(t *testing.T) {
	const plain, secure = "http://127.0.0.1:1", "https://127.0.0.1:2"
	withTLS := func(string) *tls.Config { return new(tls.Config) }
	for _, c := range []struct {
		tls  func(string) *tls.Config
		urls []string
		want string
	}{{withTLS, []string{plain, secure}, secure}, {withTLS, []string{plain}, ""}, {nil, []string{plain}, plain}} {
		cluster, err := reachMembers(ui.Order{Token: "secret", TLS: c.tls, Members: []apply.Member{{ID: 1, Name: "n1", ClientURLs: c.urls}}})
		got := ""
		if err == nil {
			got = cluster.Members()[0].Endpoint
		}
		if err := cluster.Close(); err != nil || got != c.want {
			t.Errorf("of %v: %q, want %q; %v", c.urls, got, c.want, err)
		}
	}
}
