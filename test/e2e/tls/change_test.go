package tls

import (
	"crypto/tls"
	"net"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestFromPlainText changes a cluster that was founded with http:// to TLS while it serves. Each member is restarted twice: first it
// speaks both, and then, when clients have changed as well, only TLS.
func TestFromPlainText(t *testing.T) {
	a := newAuthority(t)
	client := a.client("app")
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), TLS: client.config()})
	load := startLoad(t, c, client)
	goOn(t, load, "without TLS")

	restart := func(flags func(*cluster.Node) []string) {
		for _, i := range append(c.Followers(), c.Leader()) {
			n := c.Nodes[i]
			if exit := n.Stop(); exit.Code != 0 {
				t.Errorf("%s ended with %d", n.Name, exit.Code)
			}
			awaitAcks(t, load, 50) // the others go on
			n.Set(flags(n)...)
			n.Restart()
			c.Revision(i)
			load.NoteRecovery()
			awaitAcks(t, load, 100) // every client has found it again
			goOn(t, load, "after the restart of "+n.Name)
		}
	}
	restart(func(n *cluster.Node) []string {
		return append(a.member(n.Name).flags(),
			"--listen-client-urls=http://"+n.ClientAddr+",https://"+n.ClientAddr,
			"--listen-peer-urls=http://"+n.PeerAddr+",https://"+n.PeerAddr)
	})
	var members []string
	for _, n := range c.Nodes {
		members = append(members, n.Name+"=https://"+n.PeerAddr)
		n.Set("--advertise-client-urls=https://" + n.ClientAddr) // from the next start on
	}
	load.use(c)
	goOn(t, load, "after the clients changed")
	restart(func(n *cluster.Node) []string {
		return []string{
			"--listen-client-urls=https://" + n.ClientAddr,
			"--listen-peer-urls=https://" + n.PeerAddr,
			"--initial-advertise-peer-urls=https://" + n.PeerAddr,
			"--initial-cluster=" + strings.Join(members, ","),
		}
	})
	settle(t, c, load)
	list, err := c.Client().MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list.Members {
		if !strings.HasPrefix(m.PeerURLs[0], "https://") || !strings.HasPrefix(m.ClientURLs[0], "https://") {
			t.Errorf("the list of members has %v", m)
		}
	}
	// The state goes on naming http:// URLs of the members. A new one finds them all the same.
	added := c.Add(append(a.member("n4").flags(), "--join="+c.Nodes[0].ClientURL())...)
	added.Set("--listen-client-urls=https://"+added.ClientAddr, "--advertise-client-urls=https://"+added.ClientAddr,
		"--listen-peer-urls=https://"+added.PeerAddr, "--initial-advertise-peer-urls=https://"+added.PeerAddr)
	added.Restart()
	added.Stop()
	added.Restart()
	for _, n := range c.Nodes {
		for _, address := range []string{n.ClientAddr, n.PeerAddr} {
			if _, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}); err == nil ||
				!strings.Contains(err.Error(), "handshake failure") && !strings.Contains(err.Error(), "certificate") {
				t.Errorf("%s at %s without a certificate: %v", n.Name, address, err)
			}
			if answer := plainAnswer(t, address); strings.HasPrefix(answer, "HTTP/1.1 200") {
				t.Errorf("%s at %s without TLS: %s", n.Name, address, answer)
			}
		}
	}
}

// plainAnswer is what an address says to a request without TLS.
func plainAnswer(t *testing.T, address string) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = conn.Write([]byte("GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"))
	text := make([]byte, 100)
	n, _ := conn.Read(text)
	return string(text[:n])
}
