package transport

import (
	"crypto/tls"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
)

func TestURLsFromACaller(t *testing.T) {
	long := "http://" + strings.Repeat("n", maxURLBytes) + ":1"
	many := strings.TrimSpace(strings.Repeat("http://n:1 ", maxURLs+1))
	for text, want := range map[string]string{ // to a part of the error
		"":                                  "",
		"http://10.0.0.1:2380":              "",
		"https://[::1]:2380 http://n_1.x:1": "",
		"unix:///run/peer.sock":             "",
		"unixs:///my%20dir/s":               "",
		"unix://localhost:7":                "",
		many[len("http://n:1 "):]:           "",
		many:                                "17 URLs",
		long:                                "a url of 521 bytes",
		strings.Repeat("n", 1<<20):          "in 1048576 bytes",
		" ":                                 "scheme",
		"http://n:1 ":                       "scheme",
		"http://n:1  http://n:2":            "scheme",
		"http://n":                          "missing port",
		"http://n:":                         "no port",
		"http://n:0":                        "no port",
		"http://n:65536":                    "no port",
		"http://:2380":                      "neither an IP address nor a host name",
		"http://a,b:1":                      "neither an IP address nor a host name",
		"http://n:1/":                       "a path",
		"http://n:1/path":                   "a path",
		"http://me@n:1":                     "must contain only a scheme and an address",
		"http://n:1?to=m":                   "must contain only a scheme and an address",
		"http://n:1?":                       "must contain only a scheme and an address",
		"http://n:1#m":                      "must contain only a scheme and an address",
		"HTTP://n:1":                        "must contain only a scheme and an address",
		"http://ü:1":                        "neither an IP address nor a host name",
		"http://[fe80::1%25eth0]:1":         "must contain only a scheme and an address",
		"http://n\n:1":                      "invalid control character",
		"passthrough:///n:1":                "scheme is none of",
		"unix://":                           "no socket named",
	} {
		told, err := parseURLs(text)
		switch {
		case want == "" && err != nil:
			t.Errorf("%.80q: %v", text, err)
		case want == "" && joinURLs(told) != text:
			t.Errorf("%.80q became %.80q", text, joinURLs(told))
		case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
			t.Errorf("%.80q: %.200v, want an error with %q", text, err, want)
		}
	}
}

func TestOwnURLsThatOthersWouldRefuseAreNotSaid(t *testing.T) {
	own := []string{"http://n:1/path", "http://n:1"}
	for i := range maxURLs {
		own = append(own, fmt.Sprintf("http://n:%d", 100+i))
	}
	said, left := sayURLs(own)
	if _, err := parseURLs(joinURLs(said)); err != nil || len(said) != maxURLs || said[0].url != own[1] {
		t.Errorf("says %q: %v", joinURLs(said), err)
	}
	if fmt.Sprint(left) != fmt.Sprint([]string{own[0], own[len(own)-1]}) {
		t.Errorf("leaves out %q", left)
	}
}

// Where a caller wants to be called is not followed out of TLS, and not to this machine from another one.
func TestUsableURLs(t *testing.T) {
	all := "http://10.0.0.1:1 https://10.0.0.1:2 http://127.0.0.1:3 http://localhost:4 http://[::1]:5 http://0.0.0.0:6 " +
		"http://[::ffff:127.0.0.1]:7 unix:///8 unixs:///9"
	noTLS, withTLS := func(string) *tls.Config { return nil }, func(string) *tls.Config { return &tls.Config{} }
	for _, c := range []struct {
		name string
		tls  func(string) *tls.Config
		own  string
		near bool
		want string
	}{
		{"plain text, from elsewhere", nil, "http://n:1", false, "1"},
		{"plain text, from here", nil, "http://n:1", true, "1 3 4 5 6 7 8"},
		{"TLS, from elsewhere", withTLS, "https://n:1", false, "2"},
		{"TLS, from here", withTLS, "https://n:1", true, "2 9"},
		{"TLS, and this member says nowhere to be", withTLS, "", true, "2 9"},
		{"from plain text to TLS", noTLS, "http://n:1 https://n:1", false, "1 2"},
	} {
		tr := &Transport{cfg: Config{TLS: c.tls}}
		tr.said, _ = parseURLs(c.own)
		told, err := parseURLs(all)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, a := range tr.usable(told, c.near) {
			got = append(got, a.url[len(a.url)-1:])
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: may use %v, want %s", c.name, got, c.want)
		}
	}
}

// Members on one machine may use sockets with a path.
func TestCallerByASocketIsAnsweredAtASocket(t *testing.T) {
	noGoroutines(t)
	dir := t.TempDir()
	var nodes []*node
	for id := range uint64(2) {
		path := filepath.Join(dir, fmt.Sprint(id+1))
		lis, err := net.Listen("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		n := startNode(t, id+1, "127.0.0.1:0", func(c *Config, _ *timing) { c.URLs = []string{"unix://" + path} })
		n.serving.Go(func() { n.server.Serve(lis) })
		nodes = append(nodes, n)
	}
	a, b := nodes[0], nodes[1]
	b.SetPeers([]Peer{{ID: 1, URLs: []string{"unix://" + filepath.Join(dir, "1")}}})
	a.connectedTo(2)
	a.Send(2, heartbeat(1, 2, 5))
	b.receive()
}
