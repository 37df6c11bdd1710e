package main

import (
	"strings"
	"testing"
)

func TestStrayArgumentsDoNotRevealSecrets(t *testing.T) {
	const secret = "c2VjcmV0a2V5"
	for _, args := range [][]string{
		{"-----BEGIN PRIVATE KEY-----\n" + secret + "\n-----END PRIVATE KEY-----\n"},
		{"--drills-token=", secret},
	} {
		var out strings.Builder
		if code := run(args, &out, &out); code != 2 || strings.Contains(out.String(), secret) {
			t.Errorf("exit code %d:\n%s", code, &out)
		}
	}
}
