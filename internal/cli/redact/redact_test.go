package redact

import "testing"

func TestSecrets(t *testing.T) {
	const begin, end = "-----BEGIN EC PRIVATE KEY-----", "-----END EC PRIVATE KEY-----"
	for text, want := range map[string]string{
		"open # created\nAGE-SECRET-KEY-1QQ7X: no such file":              "open # created\nAGE-SECRET-KEY-1(hidden): no such file",
		"age-secret-key-pq-1qq7x":                                         "age-secret-key-pq-1(hidden)",
		"open " + begin + "\nProc-Type: 4,X\nab+/\n" + end + ": too long": "open " + begin + "(hidden)" + end + ": too long",
		`"` + begin + `\nab+/\ncd==" is invalid`:                          `"` + begin + `(hidden)" is invalid`,
		"open LS0tLS1CRUdJTiBF\nQy/Q+g==: too long\nHint: a":              "open (hidden): too long\nHint: a",
		"open eyJhbGc.eyJzdWI.c2-ln: no such file":                        "open (hidden): no such file",
		"https://root:p@ss/word@db:2379,http://b:c@db is down":            "https://root:(hidden)@db:2379,http://b:(hidden)@db is down",
		"mkdir /tmp/s3:/id:key@bucket":                                    "mkdir /tmp/s3:/id:(hidden)@bucket",
		"dial root:secret@[::1]:2379":                                     "dial root:(hidden)@[::1]:2379",
		"[default]\nAWS_SECRET_ACCESS_KEY = a/b+c\nregion = r":            "[default]\nAWS_SECRET_ACCESS_KEY = (hidden)\nregion = r",
	} {
		if got := String(text); got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}

func TestOtherTextIsUnchanged(t *testing.T) {
	for _, text := range []string{
		"a=http://10.0.0.1:2380,b=http://user@host:2380", "unix://@socket:0", "s3://bucket/a:b@c", "pass --user name:password",
		"an age secret key starts with AGE-SECRET-KEY-", "set both aws_access_key_id and aws_secret_access_key", "image:v1@sha256:1f",
	} {
		if got := String(text); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}
