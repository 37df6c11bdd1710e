package powerloss

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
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

// promoteStandby makes the two changes of an automatic replacement, without its wait of an hour. The two members that remain have no
// quorum if they forget the promotion.
func promoteStandby(r *rig) {
	r.start()
	r.put(30)
	dead := r.MemberIDs()[2]
	r.Add("--join="+r.Nodes[0].ClientURL(), "--data-dir=n4/data")
	r.addDisk("n4")
	r.start()
	r.Nodes[2].Kill()
	r.Nodes = slices.Delete(r.Nodes, 2, 3)
	r.put(1)
	r.sh("quorumctl --endpoints %s --command-timeout 1m member remove %x", r.Nodes[0].ClientURL(), dead)
	r.awaitVoters()
	r.Nodes[1].Kill()
	r.Nodes = slices.Delete(r.Nodes, 1, 2)
	r.put(1)
	r.begin()
	r.put(3)
}

func (r *rig) awaitVoters() {
	for i, n := range r.Nodes {
		testkit.Eventually(r.t, n.Name+" is a voter", func() bool {
			status, err := r.Status(i)
			return err == nil && !status.IsLearner
		})
	}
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

func upgrade(r *rig) { r.changeVersion(previousRelease(r.t), r.Program) }

func rollback(r *rig) { r.changeVersion(r.Program, previousRelease(r.t)) }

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

// enableCompression cuts the power while the members raise the format of their files.
func enableCompression(r *rig) {
	ctl := "quorumctl --command-timeout 1m --endpoints " + r.Nodes[0].ClientURL()
	r.start("--initial-compression=false")
	r.put(30)
	before := r.sh("%s compression status", ctl)
	r.begin()
	r.sh("%s compression enable", ctl)
	r.sh("%s put compressible %s", ctl, strings.Repeat("x", 4096))
	enabled := time.Now()
	r.put(3)
	r.check = func(cut time.Time) error {
		if err := r.checkMembers(cut); err != nil || cut.Before(enabled) {
			return err
		}
		if r.sh("%s compression status", ctl) == before {
			return fmt.Errorf("the status is still %q", before)
		}
		r.sh("%s get compressible | grep -Ex 'x{4096}'", ctl)
		return nil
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
