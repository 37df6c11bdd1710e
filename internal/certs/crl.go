package certs

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"slices"
)

// crlFile is the parsed content of the CRL file.
type crlFile struct {
	lists []*x509.RevocationList
	// version1 is set if the file also has a version 1 CRL, which Go cannot parse.
	version1 bool
}

func parseCRLFile(f *file) (crlFile, error) {
	if !f.given() {
		return crlFile{}, nil
	}
	c, err := f.parse()
	if err != nil {
		return crlFile{}, err
	}
	if len(c.Lists) == 0 {
		return crlFile{}, f.lacks("a supported certificate revocation list (CRL)", c)
	}
	return crlFile{c.Lists, slices.Contains(c.others, version1)}, nil
}

// revocations are the lists of one side. A list stays in force after its next update is due: a late update must not let
// anybody in again.
type revocations struct {
	lists []revocationList
	// issuers are the CAs that can verify a CRL: the trusted CAs, the CAs in the chains of this member, and CAs that were trusted earlier
	// in this process, because connections that they authenticated may still be open.
	issuers []*x509.Certificate
	// fallen are those of the bundle that a list names, and those that such a one signed.
	fallen []*x509.Certificate
}

type revocationList struct {
	*x509.RevocationList
	serials map[string]bool
	signer  *x509.Certificate // one of the issuers; nil if none signed the list
}

// removeFromCRL is the reason in entries that take back earlier ones.
const removeFromCRL = 8

func newRevocations(lists []*x509.RevocationList, bundle, moreIssuers []*x509.Certificate) revocations {
	r := revocations{issuers: slices.Clone(bundle)}
	for _, a := range moreIssuers {
		if a.IsCA && !slices.ContainsFunc(r.issuers, a.Equal) {
			r.issuers = append(r.issuers, a)
		}
	}
	for _, l := range lists {
		list := revocationList{RevocationList: l, serials: make(map[string]bool, len(l.RevokedCertificateEntries))}
		for _, e := range l.RevokedCertificateEntries {
			if e.ReasonCode != removeFromCRL {
				list.serials[string(e.SerialNumber.Bytes())] = true
			}
		}
		if i := slices.IndexFunc(r.issuers, list.signedBy); i >= 0 {
			list.signer = r.issuers[i]
		}
		r.lists = append(r.lists, list)
	}
	for grown := true; grown; { // an authority may stand before the one that signed it
		grown = false
		for _, a := range bundle {
			if !slices.Contains(r.fallen, a) && r.check([]*x509.Certificate{a}) != nil {
				r.fallen, grown = append(r.fallen, a), true
			}
		}
	}
	return r
}

// signedBy does not ask whether the authority may sign lists: many were made without that usage, and openssl and etcd do not
// ask either. Nor does it compare names: cfssl and Vault encode the issuer of a CRL differently from the subject of a CA made by openssl.
func (l revocationList) signedBy(authority *x509.Certificate) bool {
	return authority.CheckSignature(l.SignatureAlgorithm, l.RawTBSRevocationList, l.Signature) == nil
}

// plus returns newer, followed by the lists in force whose issuers have no list in newer.
func (r revocations) plus(newer []*x509.RevocationList) []*x509.RevocationList {
	all := slices.Clone(newer)
	for _, l := range r.lists {
		if !slices.ContainsFunc(newer, l.supersededBy) {
			all = append(all, l.RevocationList)
		}
	}
	return all
}

func (l revocationList) supersededBy(newer *x509.RevocationList) bool {
	if l.signer != nil {
		return revocationList{RevocationList: newer}.signedBy(l.signer)
	}
	return bytes.Equal(l.RawIssuer, newer.RawIssuer) && bytes.Equal(l.AuthorityKeyId, newer.AuthorityKeyId)
}

// check returns an error if a certificate that somebody showed is revoked.
func (r revocations) check(shown []*x509.Certificate) error {
	for _, cert := range shown {
		for _, l := range r.lists {
			if !l.serials[string(cert.SerialNumber.Bytes())] {
				continue
			}
			// A renewed authority may have the old one's name and count from 1 again. So one authority must have signed both.
			if slices.ContainsFunc(slices.Concat(shown, r.issuers), func(a *x509.Certificate) bool {
				return signed(a, cert) && l.signedBy(a)
			}) {
				return fmt.Errorf("%s is revoked", describe(cert))
			}
		}
		for _, a := range r.fallen {
			if signed(a, cert) {
				return fmt.Errorf("%s is not valid, because %s is revoked", describe(cert), describe(a))
			}
		}
	}
	return nil
}
