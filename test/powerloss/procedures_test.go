package powerloss

import (
	"crypto/tls"
	"fmt"
	"regexp"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/cluster"
)

// resume ends a procedure in which the operator has moved or copied files. Nothing can protect those files before the members start.
func (r *rig) resume(flags ...string) {
	r.start(flags...)
	r.begin()
	r.put(20)
}

// populate leaves stopped members with data.
func (r *rig) populate(flags ...string) {
	r.start(flags...)
	r.put(50)
	r.AwaitEqual()
	r.StopAll()
}

func join(r *rig) {
	r.start()
	r.put(30)
	r.Add("--join="+r.Nodes[0].ClientURL(), "--data-dir=n2/data")
	r.addDisk("n2")
	r.begin()
	r.start()
	r.putTo(r.Client(1), 3)
}

func replace(r *rig) {
	r.start()
	r.put(30)
	n := r.Nodes[2]
	n.Stop()
	r.sh("mv n3/data n3/data.old")
	n.Unset("--initial-cluster", "--initial-cluster-state")
	n.Set("--join="+r.Nodes[0].ClientURL(), "--replace=true")
	r.resume()
	n.Unset("--replace")
}

// removeMembers leaves one voter, which has no quorum if it forgets a removal.
func removeMembers(r *rig) {
	r.start()
	r.put(30)
	ids, client := r.MemberIDs(), r.Client(0)
	for i := len(ids) - 1; i > 0; i-- {
		r.AwaitEqual()
		r.sh("quorumctl --endpoints %s --command-timeout 1m member remove %x", r.Nodes[0].ClientURL(), ids[i])
		r.Nodes[i].AwaitExit(time.Now(), testkit.Timeout)
		r.Nodes = r.Nodes[:i]
	}
	r.begin()
	r.putTo(client, 3)
}

func changeAddress(r *rig) {
	r.start()
	r.put(30)
	n, id, url := r.Nodes[2], r.MemberIDs()[2], fmt.Sprintf("http://127.0.0.1:%d", cluster.ReservePort(r.t))
	n.Stop()
	r.sh("quorumctl --endpoints %s --command-timeout 1m member update %x --peer-urls %s", r.Nodes[0].ClientURL(), id, url)
	n.Unset("--initial-cluster", "--initial-cluster-state")
	n.Set("--join="+r.Nodes[0].PeerURL(), "--listen-peer-urls="+url, "--initial-advertise-peer-urls="+url)
	r.resume()
}

func upgrade(r *rig) {
	r.use(program(r.t, *released))
	r.start()
	r.put(30)
	r.use(r.Program)
	r.begin()
	for _, n := range r.Nodes {
		n.Stop()
		n.Restart()
		r.put(3)
	}
}

func movedDirectory(r *rig) {
	r.populate("--data-dir=old")
	r.sh("mv old n1/data")
	r.resume("--data-dir=n1/data")
}

func movedWAL(r *rig) {
	r.addDisk("fast")
	r.populate()
	r.sh("mv -T n1/data/wal fast/quorumkv; ln -s $PWD/fast/quorumkv n1/data/wal")
	r.resume()
}

func force(r *rig) {
	r.populate()
	r.begin()
	r.start("--force-new-cluster=true")
	r.put(3)
}

func recoverSurvivor(r *rig) {
	r.populate()
	token := regexp.MustCompile(`--accept-loss \S+`).FindString(r.sh("quorumctl recover n1/data --plan"))
	r.sh("quorumctl recover n1/data %s --to n1/recovered; mv n1/data n1/data.old; mv n1/recovered n1/data", token)
	r.Nodes = r.Nodes[:1]
	r.Nodes[0].Unset("--initial-cluster")
	r.resume()
}

func localCluster(r *rig) {
	port := cluster.ReserveLocalPorts(r.t, 3)
	endpoint := fmt.Sprint("127.0.0.1:", port)
	client, err := cluster.NewClient(endpoint)
	testkit.Must(r.t, err)
	r.t.Cleanup(func() { client.Close() })
	run := func(f func() error) error {
		local := r.background("%s cluster --data-dir n1/cluster --port %d", r.Program.Path, port)
		defer local.End(unix.SIGTERM)
		output := func() string { return strings.Join(local.Lines(), "\n") }
		testkit.Eventually(r.t, "the cluster starts or exits", func() bool { return !local.Running() || strings.Contains(output(), endpoint) })
		if !local.Running() {
			return fmt.Errorf("the cluster has exited:\n%s", output())
		}
		return f()
	}
	r.begin()
	testkit.Must(r.t, run(func() error { r.putTo(client, 10); return nil }))
	r.check = func(cut time.Time) error { return run(func() error { return r.verify(client, cut) }) }
}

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
