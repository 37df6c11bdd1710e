package server

import (
	"net/url"
	"path/filepath"
	"slices"

	"github.com/quorumkv/quorumkv/internal/certs"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/server/port"
)

// TLS says what a member shows and accepts on one side: to clients or to peers. The names of flags are those of clients; those of
// peers begin with --peer-.
type TLS struct {
	// CertFile and KeyFile (--cert-file, --key-file) are what this member shows. Required for https unless Auto is set.
	CertFile, KeyFile string
	// ClientCertFile and ClientKeyFile (--client-cert-file, --client-key-file) are what it shows where it is the client itself;
	// default: CertFile and KeyFile.
	ClientCertFile, ClientKeyFile string
	// TrustedCAFile (--trusted-ca-file) has the authorities whose certificates are accepted. As soon as it is set, clients need one.
	TrustedCAFile string
	// CRLFile (--client-crl-file, --peer-crl-file) lists certificates that are not accepted any more.
	CRLFile string
	// ClientCertAuth (--client-cert-auth) makes the common name of a client certificate a login; needs TrustedCAFile.
	ClientCertAuth bool
	// AllowedCNs and AllowedHostnames (--peer-cert-allowed-cn, --client-cert-allowed-hostname and so on) are the only common names or
	// host names that certificates may have; default: all. Only one of them may be set.
	AllowedCNs, AllowedHostnames []string
	// Auto (--auto-tls) makes a certificate in DataDir. Nobody can verify it, so it is for tests.
	Auto bool
	// SkipClientSANVerification (--peer-skip-client-san-verification) accepts certificates of peers without a host name.
	SkipClientSANVerification bool
}

// side is one kind of port with its settings.
type side struct {
	port       certs.Port
	tls        *TLS
	listen     []urlSetting
	advertised []url.URL
}

type urlSetting struct {
	setting string
	urls    []url.URL
}

func (c *Config) clientSide() side {
	return side{certs.Clients, &c.ClientTLS, []urlSetting{
		{"listen-client-urls", c.ListenClientURLs},
		{"listen-client-http-urls", c.ListenClientHTTPURLs},
		{"listen-metrics-urls", c.ListenMetricsURLs},
	}, c.AdvertiseClientURLs}
}

func (c *Config) peerSide() side {
	return side{certs.Peers, &c.PeerTLS, []urlSetting{{"listen-peer-urls", c.ListenPeerURLs}}, c.AdvertisePeerURLs}
}

// secure returns the first URL that asks for TLS, and the setting that has it.
func (s side) secure() (setting string, u url.URL, ok bool) {
	for _, l := range s.listen {
		if i := slices.IndexFunc(l.urls, port.Secure); i >= 0 {
			return l.setting, l.urls[i], true
		}
	}
	return "", url.URL{}, false
}

// hosts are the names and addresses by which others call this member.
func (s side) hosts() (hosts []string) {
	for _, u := range s.advertised {
		hosts = append(hosts, u.Hostname())
	}
	for _, l := range s.listen {
		for _, u := range l.urls {
			hosts = append(hosts, u.Hostname())
		}
	}
	slices.Sort(hosts)
	return slices.DeleteFunc(slices.Compact(hosts), func(h string) bool { return h == "" })
}

// advertisedHosts are the hosts that others verify this member's certificate against.
func (s side) advertisedHosts() (hosts []string) {
	for _, u := range s.advertised {
		if u.Scheme == "https" {
			hosts = append(hosts, u.Hostname())
		}
	}
	return hosts
}

func (t *TLS) files() certs.Files {
	return certs.Files{
		Cert: t.CertFile, Key: t.KeyFile, ClientCert: t.ClientCertFile, ClientKey: t.ClientKeyFile, CA: t.TrustedCAFile, CRL: t.CRLFile,
	}
}

// policy adds what c says for both sides. What cannot be used is left out.
func (t *TLS) policy(c *Config, found *problems) certs.Policy {
	p := certs.Policy{
		ClientAuth: t.ClientCertAuth, AllowedCNs: t.AllowedCNs, AllowedHostnames: t.AllowedHostnames, AnyName: t.SkipClientSANVerification,
		SelfSigned: t.Auto && t.CertFile == "",
	}
	var err error
	if p.MinVersion, err = certs.Version(c.TLSMinVersion); err != nil {
		found.add("tls-min-version", "%v", err)
	}
	if p.MaxVersion, err = certs.Version(c.TLSMaxVersion); err != nil {
		found.add("tls-max-version", "%v", err)
	}
	if p.CipherSuites, err = certs.CipherSuites(c.CipherSuites); err != nil {
		found.add("cipher-suites", "%v", err)
	}
	return p
}

// checkPlain refuses the settings that would seem to protect a side without TLS. etcd ignores them.
func (s side) checkPlain(c *Config, found *problems) {
	flags := certs.Restrictions(s.port, s.tls.files(), s.tls.policy(c, new(problems)))
	if len(flags) == 0 {
		return
	}
	listen := s.listen[0]
	found.add(listen.setting, "%s has no TLS, so anyone could connect without a certificate in spite of %s.\n"+
		"To serve without TLS, remove %[2]s. To require certificates, use https:// in the listen and advertise URLs; for a running cluster, "+
		"see %[3]stls.md#enable-tls-on-a-running-cluster", joinURLs(listen.urls), display.List(flags), diagrpc.ManualURL)
}

// checkTLS checks the settings of both sides, without reading their files.
func (c *Config) checkTLS(found *problems) {
	for _, s := range []side{c.clientSide(), c.peerSide()} {
		setting, u, ok := s.secure()
		if !ok {
			s.checkPlain(c, found)
			continue
		}
		var wrong problems
		policy := s.tls.policy(c, &wrong)
		if len(*found) == 0 {
			*found = append(*found, wrong...) // they are the same for both sides
		}
		if err := certs.Check(s.port, s.tls.files(), policy); err != nil {
			found.add(setting, "%s: %v", u.String(), err)
		}
	}
}

// openTLS reads the certificates of a side, or makes them below dir. It returns nil if that speaks no TLS.
func (s *Server) openTLS(side side, dir string) (*certs.Side, error) {
	logger := s.logger.Named("tls")
	if _, _, ok := side.secure(); !ok {
		if side.tls.CertFile != "" {
			logger.Warn("ignoring the certificate because no listen URL uses https",
				"file", side.tls.CertFile, "setting", side.listen[0].setting)
		}
		return nil, nil
	}
	files, policy := side.tls.files(), side.tls.policy(&s.cfg, new(problems))
	policy.Hosts = side.advertisedHosts()
	if _, _, ok := s.cfg.peerSide().secure(); ok {
		policy.SharedWithPeers = files.Cert == s.cfg.PeerTLS.CertFile && files.CA == s.cfg.PeerTLS.TrustedCAFile
	}
	if policy.SelfSigned {
		made, err := certs.SelfSigned(side.port, filepath.Join(dir, "tls"), side.hosts(), int(s.cfg.SelfSignedCertValidity), logger)
		if err != nil {
			return nil, err
		}
		files.Cert, files.Key = made.Cert, made.Key
	}
	opened, err := certs.Open(side.port, files, policy, logger)
	if err != nil {
		return nil, err
	}
	// A member without peers works in spite of the conflict, and reports it as a problem.
	if err := opened.AutoTLSConflict(); err != nil && (len(s.cfg.InitialCluster) > 1 || len(s.cfg.Join) > 0) {
		return nil, err
	}
	s.registry.MustRegister(opened)
	return opened, nil
}

// certificates returns the sides that speak TLS.
func (c *components) certificates() []*certs.Side {
	return slices.DeleteFunc([]*certs.Side{c.clientTLS, c.peerTLS}, func(side *certs.Side) bool { return side == nil })
}
