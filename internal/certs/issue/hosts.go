package issue

import (
	"crypto/x509"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// local are the names of the machine itself, which quorumctl uses there. Every member's certificate has them.
var local = []string{"localhost", "127.0.0.1", "::1"}

// HostError says that a certificate cannot be for what was given as a host.
type HostError struct {
	Given  string
	Advice string // what to give instead
}

func (e *HostError) Error() string {
	return fmt.Sprintf("%q is not a valid host for a certificate", e.Given)
}

// hostName has what Go accepts, which is more than DNS allows: Docker makes names with an underscore.
var hostName = regexp.MustCompile(`^(\*\.)?` + label + `(\.` + label + `)*$`)

const label = `[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?`

// isHostName refuses misspelt addresses, too.
func isHostName(host string) bool {
	last := host[strings.LastIndex(host, ".")+1:]
	return hostName.MatchString(host) && strings.Trim(last, "0123456789") != ""
}

func setHosts(cert *x509.Certificate, hosts []string) error {
	if len(hosts) == 0 {
		return nil
	}
	for _, given := range slices.Concat(hosts, local) {
		host := strings.TrimSuffix(given, ".")
		ip := net.ParseIP(host)
		switch {
		case ip != nil && ip.IsUnspecified():
			return &HostError{given, "that is a wildcard listen address; specify the addresses at which clients and peers reach the member"}
		case ip != nil:
			if !slices.ContainsFunc(cert.IPAddresses, ip.Equal) {
				cert.IPAddresses = append(cert.IPAddresses, ip)
			}
		case isHostName(host):
			if !slices.Contains(cert.DNSNames, host) {
				cert.DNSNames = append(cert.DNSNames, host)
			}
		default:
			return &HostError{given, adviceFor(host)}
		}
	}
	return nil
}

func adviceFor(given string) string {
	if strings.Contains(given, ",") {
		return "separate hosts with spaces, not commas"
	}
	bare := strings.Trim(given, "[]")
	if u, err := url.Parse(given); err == nil && u.Host != "" {
		bare = u.Hostname()
	} else if host, _, err := net.SplitHostPort(given); err == nil {
		bare = host
	}
	if bare != given && bare != "" {
		return "specify " + bare + " only"
	}
	return "specify the host as in --endpoints, without the port: n1.example.org or 10.0.0.1"
}
