package values

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// List splits words at commas; repeats are dropped.
func List(text string) []string {
	var words []string
	for word := range strings.SplitSeq(text, ",") {
		if word = Bare(word); word != "" && !slices.Contains(words, word) {
			words = append(words, word)
		}
	}
	return words
}

// Member is a member of a new cluster.
type Member struct {
	Name     string
	PeerURLs []url.URL
}

// Members takes NAME=URL pairs separated by commas. A name may stand several times, once for each of its URLs.
func Members(text string) ([]Member, error) {
	var members []Member
	for _, word := range List(text) {
		name, address, ok := strings.Cut(word, "=")
		if !ok || name == "" || address == "" {
			return nil, fmt.Errorf("expected NAME=URL,NAME=URL, but one part is %q", word)
		}
		u, err := URL(address)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(members, func(m Member) bool { return m.Name == name })
		if i < 0 {
			i = len(members)
			members = append(members, Member{Name: name})
		}
		members[i].PeerURLs = append(members[i].PeerURLs, u)
	}
	return members, nil
}

// URL takes a URL of a server, and says how to write what only looks like one.
func URL(s string) (url.URL, error) {
	if fixed, ok := bracketed(s); ok {
		return url.URL{}, fmt.Errorf("%q has an IPv6 address without brackets: write %s", s, fixed)
	}
	u, err := url.Parse(s)
	if err == nil && u.Scheme != "" && u.Opaque == "" {
		return *u, nil
	}
	if strings.ContainsAny(s, " ;") {
		return url.URL{}, fmt.Errorf("%q is not a URL: separate multiple URLs with commas", s)
	}
	if guess := "http://" + s; !strings.Contains(s, "/") {
		if u, err := url.Parse(guess); err == nil && u.Port() != "" {
			return url.URL{}, fmt.Errorf("%q is not a URL: write %s", s, guess)
		}
	}
	return url.URL{}, fmt.Errorf("%q is not a URL such as http://127.0.0.1:2379", s)
}

// bracketed puts an IPv6 address into brackets if it lacks them, in a URL or alone.
func bracketed(s string) (string, bool) {
	scheme, host, ok := strings.Cut(s, "://")
	if !ok {
		scheme, host = "http", s
	}
	isIPv6 := func(s string) bool {
		a, err := netip.ParseAddr(s)
		return err == nil && a.Is6()
	}
	if address, port, ok := strings.CutLast(host, ":"); ok && isIPv6(address) {
		return fmt.Sprintf("%s://[%s]:%s", scheme, address, port), true
	}
	return fmt.Sprintf("%s://[%s]:PORT", scheme, host), isIPv6(host)
}
