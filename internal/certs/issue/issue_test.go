package issue

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
)

func must[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func newFolder(t *testing.T) Folder {
	t.Helper()
	f := Folder{Dir: filepath.Join(t.TempDir(), "tls")}
	must[Issued](t)(f.Init())
	return f
}

// handshake connects a client to a server that wants client certificates, and returns what each says.
func handshake(t *testing.T, f Folder, server, client Issued, name string) (serverErr, clientErr error) {
	t.Helper()
	load := func(i Issued) []tls.Certificate {
		return []tls.Certificate{must[tls.Certificate](t)(tls.LoadX509KeyPair(i.CertFile, i.KeyFile))}
	}
	ca := must[pemfile.Content](t)(pemfile.Open(f.CAFile())).Pool()
	listener := must[net.Listener](t)(tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		Certificates: load(server), ClientCAs: ca, ClientAuth: tls.RequireAndVerifyClientCert,
	}))
	defer listener.Close()
	served := make(chan error, 1) // the one result
	go func() {
		conn, err := listener.Accept()
		if err == nil {
			_, err = conn.Write([]byte("hello"))
			conn.Close()
		}
		served <- err
	}()
	conn, err := tls.Dial("tcp", listener.Addr().String(), &tls.Config{Certificates: load(client), RootCAs: ca, ServerName: name})
	if err == nil {
		_, err = io.ReadAll(conn)
		conn.Close()
	}
	return <-served, err
}

func TestHandshakes(t *testing.T) {
	f := newFolder(t)
	n1 := must[Issued](t)(f.Member("n1", []string{"10.0.0.1", "n1.example.org", "*.cluster.local"}))
	n2 := must[Issued](t)(f.Member("n2", []string{"n2"}))
	alice := must[Issued](t)(f.Client("alice"))
	for _, name := range []string{"10.0.0.1", "n1.example.org", "n1.cluster.local", "localhost", "127.0.0.1", "::1"} {
		for _, client := range []Issued{n2, alice} {
			if s, c := handshake(t, f, n1, client, name); s != nil || c != nil {
				t.Errorf("%s as %s: server: %v, client: %v", client.CertFile, name, s, c)
			}
		}
	}
	if _, err := handshake(t, f, n1, alice, "n2"); !errors.As(err, new(x509.HostnameError)) {
		t.Errorf("n1's certificate is good for n2: %v", err)
	}
	if _, err := handshake(t, f, alice, n1, "localhost"); err == nil {
		t.Error("a user's certificate serves")
	}
	if got := Hosts(alice.Cert); len(got) > 0 {
		t.Errorf("a user's certificate is for %q", got)
	}
}

func TestRenewal(t *testing.T) {
	f := newFolder(t)
	f.Now = time.Now().AddDate(0, -11, 0)
	first := must[Issued](t)(f.Member("n1", []string{"10.0.0.1", "a"}))
	f.Now = time.Now()
	second := must[Issued](t)(f.Member("n1", nil))
	if got, want := Hosts(second.Cert), Hosts(first.Cert); !slices.Equal(got, want) {
		t.Errorf("renewed for %q, was for %q", got, want)
	}
	if !slices.Equal(second.Cert.ExtKeyUsage, first.Cert.ExtKeyUsage) ||
		!bytes.Equal(second.Cert.RawSubject, first.Cert.RawSubject) {
		t.Error("another purpose or name")
	}
	if second.NewKey || !pemfile.SameKey(first.Cert.PublicKey, second.Cert.PublicKey) {
		t.Error("another key")
	}
	if !second.Cert.NotAfter.After(first.Cert.NotAfter.AddDate(0, 10, 0)) ||
		second.Cert.SerialNumber.Cmp(first.Cert.SerialNumber) == 0 {
		t.Errorf("until %v, was until %v", second.Cert.NotAfter, first.Cert.NotAfter)
	}
	third := must[Issued](t)(f.Member("n1", []string{"b"}))
	if got := strings.Join(Hosts(third.Cert), " "); got != "b localhost 127.0.0.1 ::1" {
		t.Errorf("with other hosts: %s", got)
	}
	if s, c := handshake(t, f, third, third, "b"); s != nil || c != nil {
		t.Errorf("server: %v, client: %v", s, c)
	}
}

// The authority must never be replaced by another: nobody would trust the members any more.
func TestInitAgain(t *testing.T) {
	f := newFolder(t)
	member := must[Issued](t)(f.Member("n1", []string{"a"}))
	before := must[[]byte](t)(os.ReadFile(f.CAFile()))
	again := must[Issued](t)(f.Init())
	if again.Old != again.Cert || !bytes.Equal(must[[]byte](t)(os.ReadFile(f.CAFile())), before) {
		t.Error("a second init changed the authority")
	}
	old := must[*x509.Certificate](t)(readCertificate(f.CAFile()))
	f.Now = time.Now().AddDate(caYears, 1, 0)
	if _, err := f.Member("n1", nil); !errors.Is(err, ErrCAExpired) {
		t.Errorf("an expired authority signs: %v", err)
	}
	renewed := must[Issued](t)(f.Init()).Cert
	if renewed.Equal(old) || member.Cert.CheckSignatureFrom(renewed) != nil || !bytes.Equal(renewed.RawSubject, old.RawSubject) {
		t.Error("the renewed authority is not the old one")
	}
	for _, name := range []string{f.CAFile(), f.caKeyFile()} { // one at a time
		f := newFolder(t)
		if err := os.Remove(filepath.Join(f.Dir, filepath.Base(name))); err != nil {
			t.Fatal(err)
		}
		_, err := f.Member("n1", []string{"a"})
		if err == nil {
			t.Errorf("signed without %s", filepath.Base(name))
		}
	}
	if err := os.Remove(f.CAFile()); err != nil {
		t.Fatal(err)
	}
	if again := must[Issued](t)(f.Init()); again.NewKey || member.Cert.CheckSignatureFrom(again.Cert) != nil {
		t.Error("an authority whose certificate was lost got another key")
	}
}

// A folder of another program, such as kubeadm's, can be continued: its names, its keys and its key identifiers stay.
func TestFolderOfOthers(t *testing.T) {
	f := Folder{Dir: t.TempDir()}
	write := func(name string, template, by *x509.Certificate, key, byKey *rsa.PrivateKey) *x509.Certificate {
		template.SerialNumber, template.NotAfter = big.NewInt(7), time.Now().AddDate(0, 1, 0)
		der := must[[]byte](t)(x509.CreateCertificate(rand.Reader, template, by, &key.PublicKey, byKey))
		cert := must[*x509.Certificate](t)(x509.ParseCertificate(der))
		if err := errors.Join(f.writeCertificate(f.file(name+".crt"), cert),
			f.writeKey(f.file(name+".key"), x509.MarshalPKCS1PrivateKey(key))); err != nil {
			t.Fatal(err)
		}
		return cert
	}
	caKey := must[*rsa.PrivateKey](t)(rsa.GenerateKey(rand.Reader, 2048))
	key := must[*rsa.PrivateKey](t)(rsa.GenerateKey(rand.Reader, 2048))
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "etcd-ca"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign, SubjectKeyId: []byte("its own way")}
	ca := write("ca", template, template, caKey, caKey)
	server := write("server", &x509.Certificate{Subject: pkix.Name{CommonName: "kube-etcd"}, DNSNames: []string{"control-plane"},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}, ca, key, caKey)

	renewedCA := must[Issued](t)(f.Init())
	renewed := must[Issued](t)(f.Member("server", nil))
	if renewedCA.Cert.Equal(ca) || renewed.Cert.Equal(server) || renewed.NewKey {
		t.Error("not renewed")
	}
	if !bytes.Equal(renewedCA.Cert.SubjectKeyId, server.AuthorityKeyId) { // OpenSSL compares them
		t.Error("the authority has another key identifier")
	}
	if got := renewed.Cert; got.Subject.CommonName != "kube-etcd" || strings.Join(Hosts(got), " ") != "control-plane" ||
		!slices.Equal(got.ExtKeyUsage, server.ExtKeyUsage) {
		t.Errorf("renewed for %s, %q, %v", got.Subject, Hosts(got), got.ExtKeyUsage)
	}
	if Command(renewed.Cert) != "" {
		t.Error("others renew their certificates with quorumctl")
	}
}

// TestInterrupted ends each command at each of its steps. What is left must be whole, keys must belong to their certificates, and
// the command must work when it is repeated.
func TestInterrupted(t *testing.T) {
	commands := map[string]func(Folder) (Issued, error){
		"init":    Folder.Init,
		"member":  func(f Folder) (Issued, error) { return f.Member("n1", []string{"a"}) },
		"renew":   func(f Folder) (Issued, error) { return f.Member("n2", nil) },
		"new key": func(f Folder) (Issued, error) { return f.Member("revoked", nil) },
	}
	stopped := errors.New("stopped")
	for name, command := range commands {
		for at := 0; ; at++ {
			f := Folder{Dir: t.TempDir()}
			if name != "init" {
				must[Issued](t)(f.Init())
				must[Issued](t)(f.Member("n2", []string{"b"}))
				must[int](t)(f.Revoke(must[Issued](t)(f.Member("revoked", []string{"c"})).Cert))
			}
			var steps []string
			f.step = func(what string) error {
				if steps = append(steps, what); len(steps) > at {
					return stopped
				}
				return nil
			}
			_, err := command(f)
			if err == nil {
				if at < 2 {
					t.Errorf("%s: only the steps %q", name, steps)
				}
				break
			}
			if !errors.Is(err, stopped) {
				t.Fatal(err)
			}
			checkPairs(t, f.Dir, name+" stopped before "+steps[at])
			f.step = nil
			if made, err := command(f); err != nil {
				t.Errorf("%s stopped before %s, and repeated: %v", name, steps[at], err)
			} else if _, err := tls.LoadX509KeyPair(made.CertFile, made.KeyFile); err != nil {
				t.Errorf("%s stopped before %s, and repeated: %v", name, steps[at], err)
			}
		}
	}
}

func checkPairs(t *testing.T, dir, when string) {
	t.Helper()
	for _, cert := range must[[]string](t)(filepath.Glob(filepath.Join(dir, "*.crt"))) {
		if _, err := tls.LoadX509KeyPair(cert, strings.TrimSuffix(cert, ".crt")+".key"); err != nil {
			t.Errorf("%s: %v", when, err)
		}
	}
	if left := must[[]string](t)(filepath.Glob(filepath.Join(dir, ".*"))); len(left) > 0 {
		t.Errorf("%s: left %q", when, left)
	}
}

func TestModes(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("no modes there")
	}
	f := newFolder(t)
	made := must[Issued](t)(f.Member("n1", []string{"a"}))
	for name, want := range map[string]os.FileMode{
		f.caKeyFile(): 0o600, made.KeyFile: 0o600, f.CAFile(): 0o644, made.CertFile: 0o644,
	} {
		if got := must[os.FileInfo](t)(os.Stat(name)).Mode(); got != want {
			t.Errorf("%s has mode %v, want %v", name, got, want)
		}
	}
}

// Those that a certificate renewed are revoked with it, and the next one has another key.
func TestRevoke(t *testing.T) {
	f := newFolder(t)
	first := must[Issued](t)(f.Client("alice"))
	second := must[Issued](t)(f.Client("alice"))
	bob := must[Issued](t)(f.Client("bob"))
	// Members can name the file before there is anything to revoke.
	if list := must[*x509.RevocationList](t)(x509.ParseRevocationList(must[[]byte](t)(os.ReadFile(f.CRLFile())))); Lists(list, first.Cert) {
		t.Error("the first list has a certificate that nobody revoked")
	}
	if n := must[int](t)(f.Revoke(second.Cert)); n != 2 {
		t.Errorf("revoked %d certificates", n)
	}
	third := must[Issued](t)(f.Client("alice"))
	if !third.NewKey {
		t.Error("a revoked key is used again")
	}
	if n := must[int](t)(f.Revoke(second.Cert)); n != 0 {
		t.Errorf("revoked %d certificates again", n)
	}
	must[int](t)(f.Revoke(bob.Cert))
	// As etcd reads it.
	list := must[*x509.RevocationList](t)(x509.ParseRevocationList(must[[]byte](t)(os.ReadFile(f.CRLFile()))))
	if err := list.CheckSignatureFrom(must[*x509.Certificate](t)(readCertificate(f.CAFile()))); err != nil {
		t.Error(err)
	}
	if !Lists(list, first.Cert) || !Lists(list, second.Cert) || !Lists(list, bob.Cert) || Lists(list, third.Cert) {
		t.Errorf("the list has %v", list.RevokedCertificateEntries)
	}
	if _, err := f.Revoke(must[*x509.Certificate](t)(readCertificate(f.CAFile()))); !errors.Is(err, ErrItself) {
		t.Errorf("the authority itself: %v", err)
	}
	if _, err := f.Revoke(must[Issued](t)(newFolder(t).Client("alice")).Cert); !errors.Is(err, ErrForeign) {
		t.Errorf("a certificate of another authority: %v", err)
	}
}

func TestHosts(t *testing.T) {
	for given, want := range map[string]string{
		"n1": "", "n1.example.org.": "", "*.example.org": "", "my_service": "", "10.0.0.1": "", "fd00::1": "", "3com": "",
		"https://10.0.0.1:2380": "specify 10.0.0.1 only", "n1:2379": "specify n1 only", "[::1]:2379": "specify ::1 only",
		"[::1]":   "specify ::1 only",
		"0.0.0.0": "a wildcard listen address", "::": "a wildcard listen address", "10.0.0.300": "as in --endpoints",
		"a b": "as in --endpoints",
		"":    "as in --endpoints", "n1,n2": "not commas", "-": "as in --endpoints",
	} {
		err := setHosts(&x509.Certificate{}, []string{given})
		var host *HostError
		switch {
		case want == "" && err != nil:
			t.Errorf("%q: %v", given, err)
		case want != "" && (!errors.As(err, &host) || !strings.Contains(host.Advice, want)):
			t.Errorf("%q: %+v, want %q", given, host, want)
		}
	}
}

func TestNames(t *testing.T) {
	f := newFolder(t)
	for _, name := range []string{"", "ca", "CA", "client-alice"} {
		if _, err := f.Member(name, []string{"a"}); !errors.Is(err, ErrName) {
			t.Errorf("a member named %q: %v", name, err)
		}
	}
	made := must[Issued](t)(f.Client("../ops/alice"))
	if filepath.Dir(made.CertFile) != f.Dir || made.Cert.Subject.CommonName != "../ops/alice" {
		t.Errorf("%s is for %s", made.CertFile, made.Cert.Subject)
	}
	if _, err := f.Member("n1", nil); !errors.Is(err, ErrNoHosts) {
		t.Errorf("a first certificate without hosts: %v", err)
	}
}

func TestCommand(t *testing.T) {
	f := newFolder(t)
	n1, alice := must[Issued](t)(f.Member("n1", []string{"10.0.0.1"})).Cert, must[Issued](t)(f.Client("alice b")).Cert
	for got, want := range map[string]string{
		Command(n1):                  "quorumctl cert member n1",
		Command(n1, "n1"):            "quorumctl cert member n1 10.0.0.1 n1",
		Command(alice):               "quorumctl cert client 'alice b'",
		Command(&x509.Certificate{}): "",
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
