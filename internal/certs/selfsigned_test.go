package certs

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

func TestSelfSigned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "data", "tls")
		start := func(port Port, hosts ...string) (*Side, *tls.Certificate) {
			t.Helper()
			files, err := SelfSigned(port, dir, hosts, 1, hclog.NewNullLogger())
			if err != nil {
				t.Fatal(err)
			}
			s := open(t, port, files, Policy{SelfSigned: true})
			return s, &s.current.Load().own.tls
		}
		n1, first := start(Peers, "n1", "0.0.0.0")
		meet(n1.Server(), n1.Client("elsewhere")).accepted(t) // as all members do: their certificates are from nobody
		for _, host := range []string{"n1", "localhost", "127.0.0.1", "::1"} {
			meet(n1.Server(), dialer(pair{cert: first.Leaf}, host, pair{})).accepted(t)
		}
		if first.Leaf.VerifyHostname("0.0.0.0") == nil {
			t.Error("is for an address that nobody dials")
		}
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
			t.Errorf("%v, %v", info.Mode(), err)
		}

		if _, again := start(Peers, "n1", "0.0.0.0"); !again.Leaf.Equal(first.Leaf) {
			t.Error("a restart makes a new certificate")
		}
		if _, clients := start(Clients, "n1"); clients.Leaf.Equal(first.Leaf) {
			t.Error("both ports have one certificate")
		}
		_, moved := start(Peers, "n1", "10.0.0.1")
		if moved.Leaf.Equal(first.Leaf) {
			t.Error("there is no new certificate for a new host")
		}
		time.Sleep(240 * 24 * time.Hour)
		if _, again := start(Peers, "n1"); !again.Leaf.Equal(moved.Leaf) {
			t.Error("renews before two thirds of the life are over")
		}
		time.Sleep(5 * 24 * time.Hour)
		_, renewed := start(Peers, "n1")
		if renewed.Leaf.Equal(moved.Leaf) {
			t.Error("does not renew after two thirds of the life")
		}
		// A crash left the key of a certificate that was not written.
		if err := os.WriteFile(filepath.Join(dir, "peer.key"), []byte(newAuthority(t, "x").keyPEM(t)), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, again := start(Peers, "n1"); again.Leaf.Equal(renewed.Leaf) {
			t.Error("keeps a certificate without its key")
		}
	})
}

func TestSelfSignedMistakes(t *testing.T) {
	_, err := SelfSigned(Clients, t.TempDir(), nil, 0, hclog.NewNullLogger())
	wantError(t, err, "--self-signed-cert-validity must be at least 1 (year)")

	dir, l := t.TempDir(), &log{}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if _, err := SelfSigned(Clients, dir, nil, 1, l.logger()); err != nil {
		t.Fatal(err)
	}
	wantText(t, l.String(), "is accessible to other users", "0755")
}
