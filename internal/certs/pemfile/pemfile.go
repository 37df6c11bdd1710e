// Package pemfile reads certificates, keys and what belongs to them from files as people save them: PEM with or without text
// around it, indented as in YAML, in UTF-16 as PowerShell writes it, in base64 as Kubernetes and cfssl show it, or DER.
package pemfile

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"os"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/utf16text"
)

// Types of PEM blocks.
const (
	Certificate    = "CERTIFICATE"
	PrivateKey     = "PRIVATE KEY"
	RevocationList = "X509 CRL"
	Request        = "CERTIFICATE REQUEST"
)

const (
	begin    = "-----BEGIN "
	end      = "-----END "
	markUTF8 = "\xef\xbb\xbf"
)

// Read returns the content of a file as PEM that packages pem, tls and x509 of Go understand.
func Read(name string) ([]byte, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return Clean(data), nil
}

// Clean is Read for the content of a file, which may be several files joined, each PEM or DER. Data that is neither stays as it is.
func Clean(data []byte) []byte {
	if order := utf16text.ByteOrder(data); order != nil {
		data = utf16text.Decode(data[2:], order) // without the mark
	}
	if inner, err := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(bytes.TrimPrefix(data, []byte(markUTF8))))); err == nil {
		if clean := toPEM(inner); clean != nil {
			return clean
		}
	}
	if clean := toPEM(data); clean != nil {
		return clean
	}
	return data
}

// incomplete stands for a block that cannot be read, so that parsers report the file as damaged instead of skipping the block.
const incomplete = begin + "INCOMPLETE-----\n"

// noise removes from a line what joining files leaves in it: byte order marks, and the zero bytes of appended UTF-16.
var noise = strings.NewReplacer(markUTF8, "", "\xff\xfe", "", "\xfe\xff", "", "\x00", "")

// toPEM returns data with each marker at the start of a line, where package pem looks for it. It returns nil if data has no block.
func toPEM(data []byte) []byte {
	var clean bytes.Buffer
	found, inBlock, skippedBegin := false, false, false
	for len(data) > 0 {
		if block, rest := fromDER(data); block != nil {
			clean.Write(pem.EncodeToMemory(block))
			data, found = rest, true
			continue
		}
		if len(data) > 1 && data[0] == 0x30 && data[1] > 0x80 && data[1] <= 0x84 { // a long DER sequence, and never text
			clean.WriteString(incomplete)
		}
		var raw []byte
		raw, data, _ = bytes.Cut(data, []byte("\n"))
		// Two files were joined, and the first had no line end.
		joined := strings.ReplaceAll(noise.Replace(string(raw)), "-----"+begin, "-----\n"+begin)
		for line := range strings.FieldsFuncSeq(joined, func(r rune) bool { return r == '\n' || r == '\r' }) {
			line = strings.TrimSpace(line)
			switch {
			case strings.HasPrefix(line, begin):
				found, inBlock, skippedBegin = true, true, false
			case strings.HasPrefix(line, end):
				if skippedBegin { // the skipped line was not a comment
					clean.WriteString(incomplete)
					found = true
				}
				inBlock, skippedBegin = false, false
			case !inBlock && strings.Contains(line, begin):
				skippedBegin = true
				continue
			}
			clean.WriteString(line + "\n")
		}
	}
	if !found {
		return nil
	}
	return clean.Bytes()
}

// fromDER returns the DER value at the start of data and the bytes after it, or nil if Parse does not know its kind.
func fromDER(data []byte) (*pem.Block, []byte) {
	if data[0] != 0x30 {
		return nil, nil
	}
	var value asn1.RawValue
	rest, err := asn1.Unmarshal(data, &value)
	if err != nil {
		return nil, nil
	}
	der := value.FullBytes
	if _, err := x509.ParseCertificate(der); err == nil {
		return &pem.Block{Type: Certificate, Bytes: der}, rest
	}
	if _, err := parseKey(der); err == nil {
		return &pem.Block{Type: PrivateKey, Bytes: der}, rest
	}
	if _, err := x509.ParseCertificateRequest(der); err == nil {
		return &pem.Block{Type: Request, Bytes: der}, rest
	}
	if _, err := x509.ParseRevocationList(der); err == nil || isVersion1List(der) {
		return &pem.Block{Type: RevocationList, Bytes: der}, rest
	}
	return nil, nil
}

// isVersion1List recognizes a CRL that package x509 refuses to parse, so that the error can name it.
func isVersion1List(der []byte) bool {
	var list struct {
		Signed struct {
			Algorithm  pkix.AlgorithmIdentifier
			Issuer     pkix.RDNSequence
			ThisUpdate time.Time
		}
	}
	_, err := asn1.Unmarshal(der, &list)
	return err == nil
}
