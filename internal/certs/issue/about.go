package issue

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// Name is the common name or, without one, all that a certificate says of its owner or its authority.
func Name(n pkix.Name) string {
	if n.CommonName != "" {
		return n.CommonName
	}
	return n.String()
}

// Hosts returns the host names and addresses that a certificate is for.
func Hosts(cert *x509.Certificate) []string {
	// cfssl writes an empty name for "hosts": [""].
	hosts := slices.DeleteFunc(slices.Clone(cert.DNSNames), func(name string) bool { return strings.TrimSpace(name) == "" })
	for _, ip := range cert.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

// Command returns the command that renews a certificate of this package, for more hosts if any are given. It is empty for the
// certificates of others.
func Command(cert *x509.Certificate, more ...string) string {
	if !strings.HasPrefix(cert.Issuer.CommonName, caName) || cert.IsCA {
		return ""
	}
	hosts := Hosts(cert)
	words := []string{"quorumctl", "cert", "member", cert.Subject.CommonName}
	if len(hosts) == 0 {
		words[2] = "client"
	}
	if len(more) > 0 {
		words = append(words, slices.DeleteFunc(hosts, func(h string) bool { return slices.Contains(local, h) })...)
		words = append(words, more...)
	}
	for i, word := range words {
		words[i] = shellword.Quote(word)
	}
	return strings.Join(words, " ")
}
