// Package certs decides what a member shows and accepts over TLS.
//
// A Side stands for one kind of port, that for clients or that for the other members. Its certificate, key, authorities and
// revocation lists are one set. Run looks at the files every second. It takes certificate, key and CAs together or not at
// all, so that no handshake sees a certificate without its key. A changed CRL is loaded whatever state the other files are in.
//
// The members accept each other by a rule of their own, see Policy: one authority often signs members and clients alike.
package certs

import (
	"context"
	"crypto/tls"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Port is whom a port is for.
type Port string

const (
	Clients Port = "client"
	Peers   Port = "peer" // the other members
)

// Files are the paths of one side's files. Those that are not used are empty.
type Files struct {
	Cert, Key string // Key may be left out if Cert has both
	// ClientCert and ClientKey are shown when dialling, instead of Cert and Key.
	ClientCert, ClientKey string
	CA                    string // the authorities whose certificates are accepted
	CRL                   string // their revocation lists
}

// Policy says whose certificates are accepted, and how the connection is encrypted.
//
// On the port for clients an authority of Files.CA must have signed a client's certificate. On the port for members the
// certificate must also be one that a member could serve with: it has a host name or an address, and its extended usages, if
// it lists any, include that of a server.
type Policy struct {
	// ClientAuth makes the common name of a client certificate a login. Files.CA alone already makes certificates compulsory, as in etcd.
	ClientAuth bool
	// AllowedCNs or AllowedHostnames, on the port for members, replace the condition that a member could serve with the
	// certificate. One of them must be its common name, or a host that it is valid for. They also bind members that are dialled.
	AllowedCNs, AllowedHostnames []string
	// AnyName accepts members' certificates without host name and address.
	AnyName bool
	// SelfSigned says that Files are those of SelfSigned. Each member has its own, so whom it dials is not verified.
	SelfSigned bool
	// Hosts are the host names and addresses that this member advertises for TLS.
	Hosts []string
	// SharedWithPeers says that the peer port uses the same certificate file and CA file, so that one CA rotation changes both ports.
	SharedWithPeers bool

	MinVersion, MaxVersion uint16 // 0: TLS 1.2, and the newest
	CipherSuites           []uint16
}

// Side is what a member shows and accepts on its ports of one kind, and when it dials others of that kind.
type Side struct {
	port    Port
	policy  Policy
	logger  hclog.Logger
	current atomic.Pointer[set]
	files   [roles]*file // only Open and Run use their contents

	mu        sync.Mutex
	changed   chan struct{}
	refused   refusal
	inspected findings
	logged    []string // the findings that the log has
}

// Open reads the files. Its errors name the flags to correct. An expired certificate is none: a member that does not start
// could cost the cluster its quorum.
func Open(port Port, files Files, policy Policy, logger hclog.Logger) (*Side, error) {
	s := &Side{
		port: port, policy: policy, logger: logger.With("side", string(port)), files: port.files(files),
		changed: make(chan struct{}),
	}
	if err := s.checkSettings(); err != nil {
		return nil, err
	}
	data, err := s.readFiles()
	if err != nil {
		return nil, err
	}
	first, err := s.newSet(data)
	if err != nil {
		return nil, err
	}
	var crl crlFile
	if first.data[crlRole], crl, err = s.readCRL(&set{}); err != nil {
		return nil, err
	}
	s.use(s.withCRL(*first, crl, crl.lists, &set{}))
	if port == Clients && first.pool != nil && !policy.ClientAuth {
		s.logger.Info("clients need a certificate, but its common name is not used as the user name: set --client-cert-auth to log " +
			"clients in by certificate")
	}
	s.logProblems()
	return s, nil
}

// CertificateLogin reports whether the common name of a verified client certificate is the user.
func (s *Side) CertificateLogin() bool { return s.port == Clients && s.policy.ClientAuth }

// Run takes up changed files until ctx ends.
func (s *Side) Run(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			s.look()
		}
	}
}

// Server returns the configuration for accepting connections. Each handshake uses the newest set.
//
// A certificate that the other side showed is verified once the handshake has ended, on both kinds of ports. Only that for
// clients fills in ConnectionState.VerifiedChains.
func (s *Side) Server() *tls.Config {
	c := s.baseConfig()
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.current.Load().server, nil }
	return c
}

// Changed returns a channel that is closed when the next set is taken. Whoever gets it first and then asks Accepts misses
// nothing.
func (s *Side) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}
