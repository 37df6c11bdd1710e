package server

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func TestRestrictionsNeedTLS(t *testing.T) {
	files := newAuthority(t).member("n1")
	for flag, restrict := range map[string]func(*Config){
		"--client-cert-auth":             func(c *Config) { c.ClientTLS.ClientCertAuth = true },
		"--trusted-ca-file":              func(c *Config) { c.ClientTLS = files },
		"--client-crl-file":              func(c *Config) { c.ClientTLS.CRLFile = "ca.crl" },
		"--client-cert-allowed-hostname": func(c *Config) { c.ClientTLS.AllowedHostnames = []string{"app"} },
		"--peer-client-cert-auth":        func(c *Config) { c.PeerTLS.ClientCertAuth = true },
		"--peer-crl-file":                func(c *Config) { c.PeerTLS.CRLFile = "ca.crl" },
		"--peer-cert-allowed-cn":         func(c *Config) { c.PeerTLS.AllowedCNs = []string{"n1"} },
		"--peer-trusted-ca-file": func(c *Config) { // TLS on the other side does not count
			c.ListenClientURLs[0].Scheme, c.ClientTLS, c.PeerTLS = "https", files, files
		},
	} {
		cfg := anyPort(t)
		restrict(&cfg)
		remedy := "\nTo serve without TLS, remove " + flag + "."
		if err := cfg.Validate(); !Misconfigured(err) || !strings.Contains(err.Error(), remedy) {
			t.Errorf("%s: %v", flag, err)
		}
		if problems := DryRun(t.Context(), cfg).Problems; !strings.Contains(fmt.Sprint(problems), remedy) {
			t.Errorf("%s: the dry run finds %v", flag, problems)
		}
	}

	// A running cluster passes this configuration on its way to TLS.
	cfg := DefaultConfig()
	cfg.ClientTLS, cfg.PeerTLS = files, files
	for _, urls := range []*[]url.URL{&cfg.ListenClientURLs, &cfg.ListenPeerURLs} {
		*urls = append(*urls, url.URL{Scheme: "https", Host: (*urls)[0].Host})
	}
	noErrors(t, cfg.Validate())
}
