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

func upgrade(r *rig) { r.changeVersion(program(r.t, *released), r.Program) }

func rollback(r *rig) {
	r.changeVersion(r.Program, program(r.t, *released))
	r.rolledBack = true
}

func (r *rig) changeVersion(from, to cluster.Program) {
	r.use(from)
	r.start()
	r.put(30)
	r.use(to)
	r.begin()
	for _, n := range r.Nodes {
		n.Stop()
		n.Restart()
		r.put(3)
	}
}

// addObserver starts a second site.
func (r *rig) addObserver() {
	r.start()
	r.Add("--join="+r.Nodes[0].ClientURL(), "--data-dir=n2/data", "--observer=true")
	r.addDisk("n2")
	r.start()
	r.put(30)
	r.AwaitEqual()
}

func siteFailover(r *rig) {
	r.addObserver()
	client := r.Client(1)
	r.StopAll()
	r.Nodes = r.Nodes[1:]
	r.begin()
	r.start("--force-new-cluster=true")
	r.putTo(client, 3)
}

// siteSwitchover leaves one member, which has no quorum if it forgets its promotion or the removal.
func siteSwitchover(r *rig) {
	r.addObserver()
	ids := r.MemberIDs()
	r.sh("%s member promote %x; %[1]s member remove %[3]x", "quorumctl --command-timeout 1m --endpoints "+r.Nodes[1].ClientURL(), ids[1], ids[0])
	r.Nodes[0].AwaitExit(time.Now(), testkit.Timeout)
	r.Nodes = r.Nodes[1:]
	r.Nodes[0].Unset("--observer")
	r.begin()
	r.put(3)
}

// resetPassword requires that the request to disable authentication does not come back after the cut.
func resetPassword(r *rig) {
	ctl := "quorumctl --command-timeout 1m --endpoints " + r.Nodes[0].ClientURL()
	r.start("--bcrypt-cost=4")
	r.put(30)
	r.sh("%s user add root:old; %[1]s user grant-role root root; %[1]s auth enable", ctl)
	r.StopAll()
	r.sh("quorumctl auth disable --data-dir n1/data")
	r.start()
	testkit.Eventually(r.t, "authentication is disabled", func() bool { return r.write(r.t.Context(), r.Client(0)) == nil })
	r.sh("echo new | %s user passwd root --interactive=false; %[1]s auth enable", ctl)
	r.begin()
	r.check = func(cut time.Time) error {
		r.start()
		r.sh("%s auth status | grep true; %[1]s auth disable", ctl+" --user root:new")
		return r.checkMembers(cut)
	}
}

// editedConfig starts a member with a configuration file and a key that were just written.
func editedConfig(r *rig) {
	r.populate()
	r.addDisk("etc")
	r.sh("mkdir etc/quorumkv; echo 'data-dir: n1/data' >etc/quorumkv/config.yaml; openssl rand -hex 32 >etc/jwt.key")
	r.Nodes[0].Unset("--data-dir")
	r.resume("--config-file=etc/quorumkv/config.yaml", "--auth-token=jwt,sign-method=HS256,priv-key=etc/jwt.key")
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
