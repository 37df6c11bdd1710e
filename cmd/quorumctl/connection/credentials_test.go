package connection

import (
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestWhichDiscoveredAddressesAreTrusted(t *testing.T) {
	password := &clientv3.AuthConfig{Username: "root", Password: "x"}
	for name, c := range map[string]struct {
		given    string
		settings Settings
		insecure bool
		want     string
	}{
		"no credentials":     {given: "https://a:1", want: "http://a:1 http://b:1 https://b:1"},
		"tunnel":             {given: "a:1", settings: Settings{Spec: clientv3.ConfigSpec{Auth: password}}, want: "http://a:1 https://b:1"},
		"drill token":        {given: "https://a:1", settings: Settings{drillToken: true}, want: "https://b:1"},
		"unverified":         {given: "a:1", settings: Settings{drillToken: true}, insecure: true},
		"plain cluster":      {given: "a:1", settings: Settings{drillToken: true}.ForCluster(), want: "http://a:1 http://b:1 https://b:1"},
		"mixed cluster":      {given: "a:1 https://c:1", settings: Settings{drillToken: true}.ForCluster(), want: "http://a:1 https://b:1"},
		"unverified cluster": {given: "a:1", settings: Settings{drillToken: true}.ForCluster(), insecure: true, want: "https://b:1"},
	} {
		s := c.settings
		s.Spec.Endpoints, s.Spec.Secure = strings.Fields(c.given), &clientv3.SecureConfig{InsecureTransport: true, InsecureSkipVerify: c.insecure}
		var got []string
		for _, url := range []string{"http://a:1", "http://b:1", "https://b:1"} {
			if s.DiscoveringSurveyor().Trusts(url) {
				got = append(got, url)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v, want %s", name, got, c.want)
		}
	}
}
