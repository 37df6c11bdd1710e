// Package redact removes secrets from messages. They get there by mistake, for example when an environment variable has the content of a
// key file instead of its name, and the error about the missing file repeats the name.
package redact

import (
	"io"
	"regexp"
	"strings"
)

// secret matches the secrets that have a recognizable form, also after %q or filepath.Clean. The groups are the text around them.
var secret = regexp.MustCompile(strings.Join([]string{
	`((?i:AGE-SECRET-KEY-(?:PQ-)?1))\w+`,
	`(-----BEGIN [A-Z ]*PRIVATE KEY-----)(?:(?s:.*?)(-----END)|[\w+/=\s\\]*[\w+/=])`,
	`LS0tLS1CRUdJTi(?:[\w+/=]|(?:\r?\n|\\n)[\w+/]{4})+`, // PEM in base64, as in a kubeconfig file
	`\beyJ[\w-]+\.[\w-]+\.[\w-]+`,                       // JWT
	`(://?[^\s:/@]*:)[^\s,"]+(@)`,                       // password in a URL
	`(:)[^\s:/,"]+(@[\w.\[\]:-]+:\d+\b)`,                // password before HOST:PORT
	`((?i:aws_secret_access_key|aws_session_token) *[=:] *)[\w+/=-]+`,
}, "|"))

// String returns text without secrets.
func String(text string) string {
	return secret.ReplaceAllString(text, "$1$2$4$6$8(hidden)$3$5$7")
}

// Writer removes secrets from each write, which must therefore be a whole message.
type Writer struct{ To io.Writer }

func (w Writer) Write(p []byte) (int, error) {
	if _, err := w.To.Write([]byte(String(string(p)))); err != nil {
		return 0, err
	}
	return len(p), nil
}
