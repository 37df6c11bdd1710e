package settings

import (
	"net/url"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/values"
	"github.com/quorumkv/quorumkv/server"
)

// urlsValue takes URLs separated by commas; repeats are dropped. Whether an address makes sense is for
// server.Config.Validate to say.
type urlsValue struct{ p *[]url.URL }

func (v urlsValue) Set(s string) error {
	var urls []url.URL
	for _, word := range values.List(s) {
		u, err := values.URL(word)
		if err != nil {
			return err
		}
		urls = append(urls, u)
	}
	*v.p = urls
	return nil
}

func (v urlsValue) String() string { return JoinURLs(*v.p) }

// JoinURLs formats URLs as the value of a flag.
func JoinURLs(urls []url.URL) string {
	words := make([]string, len(urls))
	for i, u := range urls {
		words[i] = u.String()
	}
	return strings.Join(words, ",")
}

// membersValue takes NAME=URL pairs separated by commas. A name may stand several times, once for each of its URLs.
type membersValue struct{ p *[]server.InitialMember }

func (v membersValue) Set(s string) error {
	members, err := values.Members(s)
	if err != nil {
		return err
	}
	*v.p = nil
	for _, m := range members {
		*v.p = append(*v.p, server.InitialMember(m))
	}
	return nil
}

func (v membersValue) String() string {
	var words []string
	for _, m := range *v.p {
		for _, u := range m.PeerURLs {
			words = append(words, m.Name+"="+u.String())
		}
	}
	return strings.Join(words, ",")
}
