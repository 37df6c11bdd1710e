// Package trust decides which addresses get a user's credentials: passwords, login tokens and drill tokens.
//
// Credentials go to the endpoints that the user has given, or over verified TLS. The member list and DNS can name any other address, and the
// user has not accepted the path to it. A request for the whole cluster also accepts addresses that are protected as well as the given ones.
package trust

import (
	"net/url"
	"slices"
	"strings"
)

// Transport is the protection of a connection. Each value is weaker than the one before.
type Transport int

const (
	VerifiedTLS Transport = iota
	UnverifiedTLS
	PlainText
)

// Rule is the decision for one user's credentials.
type Rule struct {
	Given []string
	// Transport returns how the user's settings connect to an endpoint.
	Transport func(endpoint string) Transport
	// Weakest is the weakest transport to an address that was not given.
	Weakest Transport
}

// ForCluster returns the rule for a user who has asked for all members' addresses, as with --cluster.
func (r Rule) ForCluster() Rule {
	r.Weakest = PlainText
	for _, endpoint := range r.Given {
		r.Weakest = min(r.Weakest, r.Transport(endpoint))
	}
	return r
}

// Allows reports whether an endpoint gets the credentials.
func (r Rule) Allows(endpoint string) bool {
	transport := r.Transport(endpoint)
	return transport <= r.Weakest || slices.ContainsFunc(r.Given, func(given string) bool {
		return address(given) == address(endpoint) && r.Transport(given) == transport
	})
}

func address(endpoint string) string {
	return strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(endpoint, "http://"), "https://"), "/")
}

// IsVerifiableRecord reports whether TLS proves that the target of an SRV record belongs to the user. Anybody who can forge a DNS response
// also has a public certificate for some host, so without the user's own CA the target must be in the domain.
func IsVerifiableRecord(target, domain string, ownCA bool) bool {
	u, err := url.Parse(target)
	if err != nil || u.Scheme != "https" {
		return false
	}
	dotted := func(name string) string { return "." + strings.ToLower(strings.TrimSuffix(name, ".")) }
	return ownCA || strings.HasSuffix(dotted(u.Hostname()), dotted(domain))
}
