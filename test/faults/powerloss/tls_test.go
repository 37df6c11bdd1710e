package powerloss

import (
	"crypto/tls"
	"fmt"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// certificates requires that finished commands keep their files, and that the interrupted command can be repeated.
func certificates(r *rig) {
	steps := []string{"init", "member kv1 127.0.0.1", "client alice", "member kv1", "revoke n1/a/tls/client-alice.crt"}
	var finished []time.Time
	r.begin()
	for _, step := range steps {
		r.sh("quorumctl cert %s --dir n1/a/tls", step)
		finished = append(finished, time.Now())
	}
	r.check = func(cut time.Time) error {
		for i, step := range steps {
			if finished[i].After(cut) {
				r.sh("quorumctl cert %s --dir n1/a/tls", step)
			}
		}
		r.sh("cd n1/a/tls; %s kv1.crt; %[1]s client-alice.crt 2>&1 | grep revoked", "openssl verify -CAfile ca.crt -CRLfile ca.crl -crl_check")
		_, err := tls.LoadX509KeyPair(r.path("n1/a/tls/kv1.crt"), r.path("n1/a/tls/kv1.key"))
		return err
	}
}

// enableTLS moves the peers of a running cluster to mTLS. The files of n1 are in "etc-n1", a disk that no WAL sync flushes.
func enableTLS(r *rig) {
	r.start()
	r.put(20)
	r.sh("quorumctl cert init")
	for _, n := range r.Nodes {
		r.addDisk("etc-" + n.Name)
	}
	r.onMembers("quorumctl cert member $n 127.0.0.1; cp tls/ca.crt tls/ca.crl tls/$n.crt tls/$n.key etc-$n")
	r.rollingRestart(func(n *cluster.Node) {
		dir := "etc-" + n.Name + "/"
		n.Set("--peer-cert-file="+dir+n.Name+".crt", "--peer-key-file="+dir+n.Name+".key", "--peer-trusted-ca-file="+dir+"ca.crt",
			"--peer-crl-file="+dir+"ca.crl", "--peer-client-cert-auth=true", "--listen-peer-urls="+n.PeerURL()+",https://"+n.PeerAddr)
	})
	r.rollingRestart(func(n *cluster.Node) {
		for _, arg := range n.Args() {
			if strings.HasPrefix(arg, "--initial-") {
				n.Set(strings.ReplaceAll(arg, "http://", "https://"))
			}
		}
		n.Set("--listen-peer-urls=https://" + n.PeerAddr)
	})
	r.finishTLS()
}

// enableClientTLS adds TLS to the client port, and renews the certificate. The checks still use the unencrypted connections.
func enableClientTLS(r *rig) {
	r.populate()
	r.addDisk("etc-n1")
	r.sh("quorumctl cert init; quorumctl cert member n1 127.0.0.1; cp tls/ca.crt tls/ca.crl tls/n1.crt tls/n1.key etc-n1")
	r.start("--cert-file=etc-n1/n1.crt", "--key-file=etc-n1/n1.key", "--trusted-ca-file=etc-n1/ca.crt", "--client-crl-file=etc-n1/ca.crl",
		fmt.Sprintf("--listen-client-urls=http://%s,https://%[1]s", r.Nodes[0].ClientAddr))
	r.reload("quorumctl cert member $n; cp tls/$n.crt etc-$n")
	r.finishTLS()
}

func renewAndRevoke(r *rig) {
	enableTLS(r)
	r.sh("sync -f etc-*; quorumctl cert client alice; quorumctl cert revoke tls/client-alice.crt")
	r.reload("quorumctl cert member $n; cp tls/ca.crl tls/$n.crt etc-$n")
	r.finishTLS()
}

func rotateCA(r *rig) {
	enableTLS(r)
	r.sh("sync -f etc-*; quorumctl cert init --dir tls-new")
	r.reload("for f in ca.crl ca.crt; do cat tls/$f tls-new/$f >etc-$n/$f; done")
	r.reload("quorumctl cert member --dir tls-new $n 127.0.0.1; cp tls-new/$n.key tls-new/$n.crt etc-$n")
	r.reload("cp tls-new/ca.crt tls-new/ca.crl etc-$n")
	r.sh("mv tls tls-old; mv tls-new tls")
	r.rollingRestart(func(*cluster.Node) {})
	r.finishTLS()
}

// onMembers runs a command for each member, whose name is in $n.
func (r *rig) onMembers(command string) {
	for _, n := range r.Nodes {
		r.sh("n=%s; %s", n.Name, command)
	}
}

// reload runs a command that changes the TLS files of member $n, and waits until each member has loaded them. The member is paused
// meanwhile, so that it finds all changes at once.
func (r *rig) reload(command string) {
	for _, n := range r.Nodes {
		reloads := func() int { return strings.Count(serverLog(n), "reloaded TLS certificate files") }
		before := reloads()
		n.Pause()
		r.sh("n=%s; %s", n.Name, command)
		n.Continue()
		testkit.Eventually(r.t, n.Name+" reloads its TLS files", func() bool { return reloads() > before })
	}
}

func (r *rig) rollingRestart(change func(*cluster.Node)) {
	for _, n := range r.Nodes {
		n.Stop()
		change(n)
		r.start()
	}
}

// finishTLS requires that the members come back with the newest TLS files, because older ones would accept revoked certificates.
func (r *rig) finishTLS() {
	r.begin()
	r.put(3)
	r.check = func(cut time.Time) error {
		if err := r.checkMembers(cut); err != nil {
			return err
		}
		r.onMembers("for f in ca.crt ca.crl $n.crt $n.key; do cmp tls/$f etc-$n/$f; done")
		return nil
	}
}
