package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/net/http2"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/server/port/porttest"
)

// authority makes certificates for one test.
type authority struct {
	t      *testing.T
	folder issue.Folder
}

func newAuthority(t *testing.T) authority {
	f := issue.Folder{Dir: filepath.Join(t.TempDir(), "tls")}
	if _, err := f.Init(); err != nil {
		t.Fatal(err)
	}
	return authority{t, f}
}

func (a authority) member(name string) TLS {
	a.t.Helper()
	made, err := a.folder.Member(name, []string{"localhost", "127.0.0.1"})
	if err != nil {
		a.t.Fatal(err)
	}
	return TLS{CertFile: made.CertFile, KeyFile: made.KeyFile, TrustedCAFile: a.folder.CAFile()}
}

// client returns what a client needs that trusts the authority. Without a user it has no certificate.
func (a authority) client(user string) *tls.Config {
	a.t.Helper()
	ca, err := os.ReadFile(a.folder.CAFile())
	if err != nil {
		a.t.Fatal(err)
	}
	c := &tls.Config{RootCAs: x509.NewCertPool()}
	c.RootCAs.AppendCertsFromPEM(ca)
	if user == "" {
		return c
	}
	made, err := a.folder.Client(user)
	if err != nil {
		a.t.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(made.CertFile, made.KeyFile)
	if err != nil {
		a.t.Fatal(err)
	}
	c.Certificates = []tls.Certificate{pair}
	return c
}

func etcdClient(t *testing.T, endpoint string, c *tls.Config) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, TLS: c, DialTimeout: 10 * time.Second, Logger: zap.NewNop(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// getOver returns the status and the body, or the error.
func getOver(c *tls.Config, url string) (int, string) {
	transport := &http.Transport{TLSClientConfig: c, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	resp, err := (&http.Client{Transport: transport}).Get(url)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(body)
}

// One port speaks gRPC and HTTP over TLS, with certificates on both ends, and tells those apart who may not come in.
func TestTLS(t *testing.T) {
	a := newAuthority(t)
	cfg := anyPort(t)
	secure := url.URL{Scheme: "https", Host: "127.0.0.1:0"}
	cfg.ListenClientURLs, cfg.AdvertiseClientURLs = []url.URL{secure}, []url.URL{secure}
	cfg.ListenMetricsURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.ClientTLS = a.member("n1")
	r := run(t, cfg)
	address, known := r.clients[0].Addr().String(), a.client("anna")

	client := etcdClient(t, "https://"+address, known)
	if _, err := client.Put(testContext(t), "k", "v"); err != nil {
		t.Fatal(err)
	}
	if status, body := getOver(known, "https://"+address+"/health"); status != http.StatusOK {
		t.Errorf("HTTP/2: %d %s", status, body)
	}
	// Go's client for HTTP/2 may keep the reason to itself, so look at TLS alone.
	unknown := a.client("")
	unknown.NextProtos = []string{"h2"}
	if err := handshake(address, unknown); err == nil || !strings.Contains(err.Error(), "certificate required") {
		t.Errorf("without a certificate: %v", err)
	}
	if status, body := getOver(nil, "http://"+address+"/health"); status != http.StatusBadRequest || !strings.Contains(body, "use https://") {
		t.Errorf("without TLS: %d %s", status, body)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	if _, err := etcdClient(t, "http://"+address, nil).Get(ctx, "k"); err == nil {
		t.Error("a gRPC client without TLS is served")
	}
	if status, _ := get(t, r.metricsOnly[0], "/metrics"); status != http.StatusOK {
		t.Errorf("metrics without TLS: %d", status)
	}
}

// Members accept each other's certificates, and not those of clients, although one authority signs both.
func TestPeersWithCertificates(t *testing.T) {
	a := newAuthority(t)
	members := runThree(t, func(c *Config) {
		secure := func(urls []url.URL) []url.URL {
			out := slices.Clone(urls)
			for i := range out {
				out[i].Scheme = "https"
			}
			return out
		}
		c.ListenPeerURLs, c.AdvertisePeerURLs = secure(c.ListenPeerURLs), secure(c.AdvertisePeerURLs)
		c.InitialCluster = slices.Clone(c.InitialCluster)
		for i := range c.InitialCluster {
			c.InitialCluster[i].PeerURLs = secure(c.InitialCluster[i].PeerURLs)
		}
		c.PeerTLS = a.member(c.Name)
	})
	if _, err := members[0].client(t).Put(testContext(t), "k", "v"); err != nil {
		t.Fatal(err)
	}
	peers := members[0].peers[0].Addr().String()
	for user, accepted := range map[string]bool{"anna": false, "": false} {
		config := a.client(user)
		config.NextProtos = []string{"h2"}
		if err := handshake(peers, config); (err == nil) != accepted {
			t.Errorf("user %q on the port for members: %v", user, err)
		}
	}
	made, err := a.folder.Member("other", []string{"localhost"})
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(made.CertFile, made.KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	config := a.client("")
	config.Certificates = []tls.Certificate{pair}
	if err := handshake(peers, config); err != nil {
		t.Errorf("a member's certificate: %v", err)
	}
}

// handshake dials and reads one byte: with TLS 1.3 a client hears only then that its certificate was refused.
func handshake(address string, c *tls.Config) error {
	conn, err := tls.Dial("tcp", address, c)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Write([]byte(http2.ClientPreface + "\x00\x00\x00\x04\x00\x00\x00\x00\x00")); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}

// A connection ends when its certificate is revoked, also on a port that only speaks gRPC.
func TestRevokedClientIsCutOff(t *testing.T) {
	a := newAuthority(t)
	cfg := anyPort(t)
	cfg.ListenClientURLs[0].Scheme, cfg.AdvertiseClientURLs[0].Scheme = "https", "https"
	cfg.ListenClientHTTPURLs = []url.URL{{Scheme: "https", Host: "127.0.0.1:0"}}
	cfg.ClientTLS = a.member("n1")
	a.revoke("somebody") // so that there is a list
	cfg.ClientTLS.CRLFile = a.folder.CRLFile()
	r := run(t, cfg)

	conns, shown := map[string]*tls.Conn{}, map[string]*tls.Config{}
	for _, user := range []string{"anna", "ben"} {
		config := a.client(user)
		config.NextProtos = []string{"h2"}
		conn, err := tls.Dial("tcp", r.clients[0].Addr().String(), config)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.Write(porttest.Frames(t, func(f *http2.Framer) { _ = f.WritePing(false, [8]byte{}) })); err != nil {
			t.Fatal(err)
		}
		conns[user], shown[user] = conn, config
	}
	a.revoke("anna")
	_ = conns["anna"].SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := io.Copy(io.Discard, conns["anna"]); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("a client stays connected although its certificate is revoked")
	}
	if err := handshake(r.clients[0].Addr().String(), shown["anna"]); err == nil {
		t.Error("a client connects again although its certificate is revoked")
	}
	if _, err := etcdClient(t, "https://"+r.clients[0].Addr().String(), a.client("ben")).Put(testContext(t), "k", "v"); err != nil {
		t.Errorf("another client: %v", err)
	}
	_ = conns["ben"].SetReadDeadline(time.Now().Add(100 * time.Millisecond))
	if _, err := io.Copy(io.Discard, conns["ben"]); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("another client's connection ends as well: %v", err)
	}
}

func (a authority) revoke(user string) {
	a.t.Helper()
	made, err := a.folder.Client(user)
	if err != nil {
		a.t.Fatal(err)
	}
	if _, err := a.folder.Revoke(made.Cert); err != nil {
		a.t.Fatal(err)
	}
}

// Members and clients change to https one by one: both are spoken on one port meanwhile.
func TestBothSchemesOnOneAddress(t *testing.T) {
	a := newAuthority(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address, socket := l.Addr().String(), filepath.Join(porttest.SocketDir(t), "localhost")
	l.Close()
	cfg := anyPort(t)
	cfg.ListenClientURLs = []url.URL{
		{Scheme: "http", Host: address}, {Scheme: "https", Host: address}, {Scheme: "unix", Path: socket}, {Scheme: "unixs", Path: socket},
	}
	cfg.ClientTLS = a.member("n1")
	run(t, cfg)
	for _, endpoint := range []string{"http://" + address, "https://" + address, "unix://" + socket, "unixs://" + socket} {
		var c *tls.Config
		if strings.Contains(endpoint, "s://") {
			c = a.client("anna") // etcd's client takes the last part of a socket's path for the host
		}
		if _, err := etcdClient(t, endpoint, c).Put(testContext(t), "k", endpoint); err != nil {
			t.Errorf("%s: %v", endpoint, err)
		}
	}
}

// A browser shows its certificate for every page that asks. So only pages that --cors names may use it.
func TestPagesWithACertificate(t *testing.T) {
	a := newAuthority(t)
	for _, tc := range []struct {
		name    string
		origins []string
		user    string
		status  int
	}{
		{"any page", nil, "anna", http.StatusForbidden},
		{"all pages allowed", []string{"*"}, "anna", http.StatusForbidden},
		{"another page", []string{"https://ui"}, "anna", http.StatusForbidden},
		{"the page that is named", []string{"https://page"}, "anna", http.StatusOK},
		{"any page without a certificate", []string{"*"}, "", http.StatusOK},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cfg := anyPort(t)
			cfg.ListenClientURLs[0].Scheme, cfg.AdvertiseClientURLs[0].Scheme = "https", "https"
			cfg.ClientTLS, cfg.CORS = a.member("n1"), tc.origins
			if tc.user == "" {
				cfg.ClientTLS.TrustedCAFile = ""
			}
			address := run(t, cfg).clients[0].Addr().String()
			transport := &http.Transport{TLSClientConfig: a.client(tc.user), ForceAttemptHTTP2: true}
			defer transport.CloseIdleConnections()
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+address+"/v3/kv/put", strings.NewReader(`{"key":"aw=="}`))
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("Origin", "https://page")
			resp, err := transport.RoundTrip(r)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != tc.status {
				t.Errorf("status %d, want %d", resp.StatusCode, tc.status)
			}
		})
	}
}

// The log says why a client was refused, and nothing of those that hang up: their lines would take its place.
func TestLogOfRefusedClients(t *testing.T) {
	a := newAuthority(t)
	cfg := anyPort(t)
	cfg.ListenClientURLs[0].Scheme, cfg.AdvertiseClientURLs[0].Scheme = "https", "https"
	cfg.ClientTLS = a.member("n1")
	log := newTap()
	r := start(t, cfg, log.logger())
	r.ready(t)
	address := r.clients[0].Addr().String()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte{0x16}); err != nil {
		t.Fatal(err)
	}
	_ = conn.(*net.TCPConn).CloseWrite()
	_, _ = io.Copy(io.Discard, conn) // until the server hangs up as well
	if err := handshake(address, a.client("")); err == nil {
		t.Error("a client without a certificate is accepted")
	}
	if text := log.wait(t, "a TLS handshake failed.*didn't provide a certificate"); strings.Contains(text, "EOF") {
		t.Errorf("a client that hangs up is in the log:\n%s", text)
	}
}
