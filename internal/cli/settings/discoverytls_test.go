package settings

import (
	"strings"
	"testing"
)

func TestDiscoveryRefusesRecordsThatTLSCannotVerify(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		record, args string
		refused      bool
	}{
		{record: "https://a.KV.test.:2380"},
		{record: "https://a.other.test.:2380", refused: true},
		{record: "https://otherkv.test.:2380", refused: true},
		{record: "https://a.other.test.:2380", args: "--peer-trusted-ca-file=ca.crt"},
		{record: "http://a.kv.test.:2380", args: "--peer-trusted-ca-file=ca.crt", refused: true},
	} {
		args := strings.Fields("--discovery-srv=kv.test --initial-advertise-peer-urls=https://b.kv.test:2380 " +
			"--listen-peer-urls=https://127.0.0.1:2380 --peer-cert-file=n.crt --peer-key-file=n.key " + c.args)
		_, _, err := loadWith(args, nil, false, records("", "https://b.kv.test.:2380 "+c.record))
		if strings.Contains(errorText(err), "cannot be verified") != c.refused {
			t.Errorf("%s %s: %v", c.record, c.args, err)
		}
	}
}
