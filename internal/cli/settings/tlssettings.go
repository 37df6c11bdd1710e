package settings

import "github.com/quorumkv/quorumkv/server"

// securitySettings are those of TLS. Both sides have most of them; the names of those for peers begin with peer-.
func securitySettings() []setting {
	clients := func(c *server.Config) *server.TLS { return &c.ClientTLS }
	peers := func(c *server.Config) *server.TLS { return &c.PeerTLS }
	return append(append(sideSettings("", "clients", clients), sideSettings("peer-", "other members", peers)...),
		setting{"client-crl-file", "file", "certificates of clients that are revoked, as PEM or DER",
			func(c *server.Config) value { return textValue{&c.ClientTLS.CRLFile} }},
		setting{"client-cert-allowed-cn", "names", "the only common names that certificates of clients may have",
			func(c *server.Config) value { return listValue{&c.ClientTLS.AllowedCNs} }},
		setting{"client-cert-allowed-hostname", "names", "the only host names that certificates of clients may have",
			func(c *server.Config) value { return listValue{&c.ClientTLS.AllowedHostnames} }},
		setting{"peer-crl-file", "file", "certificates of members that are revoked, as PEM or DER",
			func(c *server.Config) value { return textValue{&c.PeerTLS.CRLFile} }},
		setting{"peer-cert-allowed-cn", "names", "the only common names that certificates of members may have",
			func(c *server.Config) value { return listValue{&c.PeerTLS.AllowedCNs} }},
		setting{"peer-cert-allowed-hostname", "names", "the only host names that certificates of members may have",
			func(c *server.Config) value { return listValue{&c.PeerTLS.AllowedHostnames} }},
		setting{"peer-skip-client-san-verification", kindSwitch, "accept certificates of members that have no host name",
			func(c *server.Config) value { return switchValue{&c.PeerTLS.SkipClientSANVerification} }},
		setting{"self-signed-cert-validity", "years", "how long the certificates of --auto-tls and --peer-auto-tls are valid",
			func(c *server.Config) value { return numberValue[uint]{&c.SelfSignedCertValidity} }},
		setting{"cipher-suites", "names", "the only cipher suites for TLS 1.2; default: Go's",
			func(c *server.Config) value { return listValue{&c.CipherSuites} }},
		setting{"tls-min-version", "version", "oldest version of TLS that is spoken: TLS1.2 or TLS1.3",
			func(c *server.Config) value { return textValue{&c.TLSMinVersion} }},
		setting{"tls-max-version", "version", "newest version of TLS that is spoken; default: any",
			func(c *server.Config) value { return textValue{&c.TLSMaxVersion} }},
	)
}

// sideSettings are the settings that both sides have, of the side that whom names.
func sideSettings(prefix, whom string, side func(*server.Config) *server.TLS) []setting {
	certAuth := "accept " + whom + " only with a certificate"
	if prefix == "" {
		certAuth = "require client certificates, and use their common names as users"
	}
	return []setting{
		{prefix + "cert-file", "file", "certificate to show to " + whom,
			func(c *server.Config) value { return textValue{&side(c).CertFile} }},
		{prefix + "key-file", "file", "its key",
			func(c *server.Config) value { return textValue{&side(c).KeyFile} }},
		{prefix + "client-cert-file", "file", "certificate to show where this member is the client (default: --" + prefix + "cert-file)",
			func(c *server.Config) value { return textValue{&side(c).ClientCertFile} }},
		{prefix + "client-key-file", "file", "its key",
			func(c *server.Config) value { return textValue{&side(c).ClientKeyFile} }},
		{prefix + "trusted-ca-file", "file", "authorities that " + whom + " need a certificate of",
			func(c *server.Config) value { return textValue{&side(c).TrustedCAFile} }},
		{prefix + "client-cert-auth", kindSwitch, certAuth + "; needs --" + prefix + "trusted-ca-file",
			func(c *server.Config) value { return switchValue{&side(c).ClientCertAuth} }},
		{prefix + "auto-tls", kindSwitch, "make a certificate that nobody can verify: for tests",
			func(c *server.Config) value { return switchValue{&side(c).Auto} }},
	}
}
