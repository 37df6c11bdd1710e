package tls

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// controlPlane is a machine on which kubeadm runs a member.
type controlPlane struct {
	name, address  string
	clients, peers int // ports
}

func (c controlPlane) clientURL() string { return fmt.Sprintf("https://%s:%d", c.address, c.clients) }
func (c controlPlane) peerURL() string   { return fmt.Sprintf("https://%s:%d", c.address, c.peers) }

// start runs the command line of the manifest that kubeadm writes, with certificates of the machine's own.
func (c controlPlane) start(p *kubeadmPKI, initialCluster ...string) *cluster.Command {
	p.t.Helper()
	for _, use := range []string{"server", "peer"} {
		p.make(c.name+"-"+use, &x509.Certificate{
			Subject: pkix.Name{CommonName: c.name}, DNSNames: []string{"localhost", c.name},
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
			IPAddresses: []net.IP{net.ParseIP(c.address), net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		})
	}
	return cluster.Background(p.t, cluster.QuorumKV(p.t).Path, append([]string{
		"--advertise-client-urls=" + c.clientURL(),
		"--cert-file=" + p.file(c.name+"-server.crt"),
		"--client-cert-auth=true",
		"--data-dir=" + filepath.Join(p.t.TempDir(), "etcd"),
		"--initial-advertise-peer-urls=" + c.peerURL(),
		"--key-file=" + p.file(c.name+"-server.key"),
		fmt.Sprintf("--listen-client-urls=https://127.0.0.1:%d,%s", c.clients, c.clientURL()),
		"--listen-peer-urls=" + c.peerURL(),
		"--name=" + c.name,
		"--peer-cert-file=" + p.file(c.name+"-peer.crt"),
		"--peer-client-cert-auth=true",
		"--peer-key-file=" + p.file(c.name+"-peer.key"),
		"--peer-trusted-ca-file=" + p.file("etcd/ca.crt"),
		"--trusted-ca-file=" + p.file("etcd/ca.crt"),
	}, initialCluster...))
}

// TestKubeadmJoin adds a second and a third control plane by the calls that kubeadm makes: add a learner, start it, wait for its name, and
// promote it until that succeeds.
func TestKubeadmJoin(t *testing.T) {
	p := newKubeadmPKI(t)
	var machines []controlPlane
	for i := range 3 {
		machines = append(machines, controlPlane{
			fmt.Sprintf("cp-%d", i+1), fmt.Sprintf("127.0.0.%d", i+2), cluster.ReservePort(t), cluster.ReservePort(t),
		})
	}
	first := machines[0]
	first.start(p, "--initial-cluster="+first.name+"="+first.peerURL()).AwaitLine("ready to serve client requests", patience)
	client, err := cluster.NewSecureClient(p.config("etcd/healthcheck-client"), first.clientURL())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()

	for _, m := range machines[1:] {
		added, err := client.MemberAddAsLearner(ctx, []string{m.peerURL()})
		if err != nil {
			t.Fatal(err)
		}
		var all []string
		for _, member := range added.Members {
			name := member.Name
			if slices.Contains(member.PeerURLs, m.peerURL()) {
				name = m.name
			}
			all = append(all, name+"="+member.PeerURLs[0])
		}
		m.start(p, "--initial-cluster="+strings.Join(all, ","), "--initial-cluster-state=existing")
		retry(ctx, t, func(ctx context.Context) error {
			list, err := client.MemberList(ctx)
			if err == nil && !slices.ContainsFunc(list.Members, func(member *pb.Member) bool { return member.Name == m.name }) {
				err = fmt.Errorf("%s is not in the list", m.name)
			}
			return err
		})
		retry(ctx, t, func(ctx context.Context) error {
			_, err := client.MemberPromote(ctx, added.Member.ID)
			return err
		})
	}
	list, err := client.MemberList(ctx)
	if err != nil || len(list.Members) != len(machines) || slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return m.IsLearner }) {
		t.Errorf("members: %v, %v", list, err)
	}
	for _, m := range machines {
		own, err := cluster.NewSecureClient(p.config("apiserver-etcd-client"), m.clientURL())
		if err != nil {
			t.Fatal(err)
		}
		defer own.Close()
		if _, err := own.Put(ctx, "/registry/"+m.name, m.name); err != nil {
			t.Errorf("through %s: %v", m.name, err)
		}
	}
	if got, err := client.Get(ctx, "/registry/", clientv3.WithPrefix(), clientv3.WithCountOnly()); err != nil || got.Count != 3 {
		t.Errorf("keys: %v, %v", got, err)
	}
}

// retry makes a call until it succeeds, as kubeadm does.
func retry(ctx context.Context, t *testing.T, call func(context.Context) error) {
	t.Helper()
	for {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		err := call(attempt)
		cancel()
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}
