package connection

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
)

// tlsLine says why a connection with TLS failed: what the server's certificate lacks, what the server says of the client's, or
// that it does not use TLS at all.
func (r reach) tlsLine(endpoint string, e *handshakeError) string {
	var unverified *tls.CertificateVerificationError
	var authority x509.UnknownAuthorityError
	var host x509.HostnameError
	var invalid x509.CertificateInvalidError
	var record tls.RecordHeaderError
	switch {
	case errors.As(e, &unverified) && errors.As(e, &authority):
		return endpoint + r.authorityLine(unverified.UnverifiedCertificates)
	case errors.As(e, &host):
		return endpoint + hostLine(host)
	case errors.As(e, &invalid):
		return endpoint + invalidLine(invalid)
	case errors.As(e, &record):
		return fmt.Sprintf("%s does not use TLS: use %s, and omit the TLS flags", endpoint, withScheme(endpoint, "http", "unix"))
	case errors.Is(e, errNoHTTP2), strings.Contains(e.Error(), "no application protocol"):
		return endpoint + " uses TLS, but does not serve gRPC. Check that it is a client port, not a peer port or another service"
	case isTimeout(e):
		return endpoint + " accepts connections, but the TLS handshake timed out. The member may be starting, waiting to join its cluster, " +
			"or hung: see its log"
	case e.asked != nil:
		return endpoint + clientLine(e)
	case strings.Contains(e.Error(), "remote error: tls: "):
		return fmt.Sprintf("%s uses TLS, but rejects the handshake (%v). Check that the member's --cipher-suites and TLS versions fit its "+
			"key and this client; the server log has the reason", endpoint, e.err)
	}
	return fmt.Sprintf("%s does not complete the TLS handshake (%v). If it does not use TLS, use %s, and omit the TLS flags",
		endpoint, e.err, withScheme(endpoint, "http", "unix"))
}

func (r reach) authorityLine(chain []*x509.Certificate) string {
	last := chain[len(chain)-1]
	name := issue.Name(last.Issuer)
	switch {
	case len(chain) == 1 && last.CheckSignature(last.SignatureAlgorithm, last.RawTBSCertificate, last.Signature) == nil:
		return fmt.Sprintf(" has a self-signed certificate for %q. If you trust it, pass that certificate with --cacert", name)
	case len(r.tls.trusted) == 0:
		return fmt.Sprintf(" has a certificate issued by %q, which this machine does not trust. Pass the certificate of that CA "+
			"with --cacert%s",
			name, intermediateHint(last, "the member's --cert-file"))
	case slices.Contains(r.tls.trusted, name):
		return fmt.Sprintf(" has a certificate issued by %q, but the CA of that name in --cacert has a different key. Pass the "+
			"certificate of the issuing CA with --cacert", name)
	}
	return fmt.Sprintf(" has a certificate issued by %q; --cacert has %s. Pass the certificate of the issuing CA with --cacert%s", name,
		quoted(r.tls.trusted), intermediateHint(last, "the member's --cert-file"))
}

// intermediateHint names the other reason why a chain that ends with last leads to no trusted CA.
func intermediateHint(last *x509.Certificate, file string) string {
	if string(last.RawSubject) == string(last.RawIssuer) || issue.Command(last) != "" { // quorumctl cert makes no intermediate CAs
		return ""
	}
	return fmt.Sprintf(". If %q is an intermediate CA, append its certificate to %s", issue.Name(last.Issuer), file)
}

func hostLine(e x509.HostnameError) string {
	hosts := issue.Hosts(e.Certificate)
	if len(hosts) == 0 {
		return fmt.Sprintf(" has a certificate for %q without host names (subject alternative names). It needs a certificate that "+
			"is valid for %s",
			issue.Name(e.Certificate.Subject), e.Host)
	}
	line := fmt.Sprintf(" has a certificate for %s, not for %s. Use one of these hosts in --endpoints, or ",
		strings.Join(hosts, ", "), e.Host)
	if command := issue.Command(e.Certificate, e.Host); command != "" {
		return line + "add the host to the certificate: " + command
	}
	return line + "issue a certificate that is also valid for " + e.Host
}

func invalidLine(e x509.CertificateInvalidError) string {
	switch {
	case e.Reason == x509.Expired && e.Cert.IsCA:
		return fmt.Sprintf(" has a certificate whose CA %q %s", issue.Name(e.Cert.Subject), validity(e.Cert))
	case e.Reason == x509.Expired:
		return " has a certificate that " + validity(e.Cert)
	case e.Reason == x509.IncompatibleUsage:
		return " has a certificate that is not valid for server authentication"
	}
	return fmt.Sprintf(" has a certificate that is not valid (%v)", e)
}

// validity says why a certificate is not valid now.
func validity(c *x509.Certificate) string {
	if time.Now().Before(c.NotBefore) {
		return "is not valid before " + c.NotBefore.UTC().Format("2 January 2006 15:04 MST") + ". Check this machine's clock"
	}
	line := "expired on " + c.NotAfter.UTC().Format("2 January 2006")
	if command := issue.Command(c); command != "" {
		line += ". Renew it: " + command
	}
	return line
}

// clientLine says what the server does not like about the client's certificate. What the server itself says is of little use: it
// may be lost, and has few words.
func clientLine(e *handshakeError) string {
	accepted := make([]string, len(e.asked.AcceptableCAs))
	for i, raw := range e.asked.AcceptableCAs {
		accepted[i] = rawName(raw)
	}
	if len(e.shown.Certificate) == 0 {
		if len(accepted) == 0 {
			return " requires a client certificate. Pass one with --cert and --key"
		}
		return fmt.Sprintf(" requires a client certificate issued by %s. Pass one with --cert and --key", quoted(accepted))
	}
	const refuses = " rejects the certificate in --cert: "
	c, err := x509.ParseCertificate(e.shown.Certificate[0])
	if err != nil {
		return refuses + err.Error()
	}
	last, now := c, time.Now()
	for _, der := range e.shown.Certificate[1:] {
		if last, err = x509.ParseCertificate(der); err != nil {
			return refuses + err.Error()
		}
		if now.Before(last.NotBefore) || now.After(last.NotAfter) {
			return fmt.Sprintf("%sits CA %q %s", refuses, issue.Name(last.Subject), validity(last))
		}
	}
	switch {
	case now.Before(c.NotBefore) || now.After(c.NotAfter):
		return refuses + "it " + validity(c)
	case len(accepted) > 0 && !slices.ContainsFunc(e.asked.AcceptableCAs, func(raw []byte) bool {
		return string(raw) == string(last.RawIssuer) || string(raw) == string(last.RawSubject)
	}):
		return fmt.Sprintf("%sit was issued by %q, but must be issued by %s%s", refuses, issue.Name(last.Issuer), quoted(accepted),
			intermediateHint(last, "--cert"))
	case len(c.ExtKeyUsage) > 0 && !slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth) &&
		!slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny):
		return refuses + "it is not valid for client authentication"
	}
	return refuses + "it may be revoked; the server log has the reason"
}

// plainLine says why a connection without TLS failed.
func plainLine(endpoint string, e *plainError) string {
	switch {
	case e.certificates != nil:
		return fmt.Sprintf("%s uses TLS: use %s, and pass the certificate of its CA%s with --cacert", endpoint,
			withScheme(endpoint, "https", "unixs"), authorityOf(e.certificates))
	case e.http1:
		return endpoint + " is not a client port: it supports only HTTP/1.1. It may be a peer port or another service"
	}
	return endpoint + " closed the connection. If it is a container's published port, the server must listen on 0.0.0.0 inside the " +
		"container, not on 127.0.0.1"
}

func authorityOf(state *tls.ConnectionState) string {
	chain := state.PeerCertificates
	if len(chain) == 0 {
		return ""
	}
	return fmt.Sprintf(" %q", issue.Name(chain[len(chain)-1].Issuer))
}

// rawName is the name of an authority as a server sends it.
func rawName(raw []byte) string {
	var sequence pkix.RDNSequence
	if _, err := asn1.Unmarshal(raw, &sequence); err != nil {
		return "?"
	}
	var name pkix.Name
	name.FillFromRDNSequence(&sequence)
	return issue.Name(name)
}

// withScheme writes an endpoint as a URL with one of these schemes.
func withScheme(endpoint, tcp, unix string) string {
	network, address := networkAddress(endpoint)
	if network == "unix" {
		return unix + "://" + address
	}
	return tcp + "://" + address
}

// quoted lists names, but not all of a machine's hundred authorities.
func quoted(names []string) string {
	const most = 3
	shown := make([]string, 0, most)
	for _, name := range names[:min(most, len(names))] {
		shown = append(shown, fmt.Sprintf("%q", name))
	}
	text := strings.Join(shown, ", ")
	if more := len(names) - len(shown); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
