package external

import (
	"cmp"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

const (
	failover = "quorumctl drill failover --rounds 1 --recovery-timeout 15m "
	pause    = failover + `--inject 'kill -STOP $(printenv $DRILL_TARGETS)' --heal 'kill -CONT $(printenv $DRILL_TARGETS)'`
)

func TestFaultWithoutEffect(t *testing.T) {
	t.Parallel()
	c := started(t, cluster.Config{InMemory: true})
	d := start(t, c, "env ETCDCTL_DRILLS_TOKEN=secret "+failover+"--inject 'echo private; env' --heal 'echo >>healed'")
	r := d.ends(1, "the fault to take effect", "heal it with: DRILL_TARGETS=n")
	if r.Figures.Faults != 0 && r.Counts.OK == r.Counts.Operations { // requests can also fail on a busy machine
		t.Errorf("the report counts %d faults, want none", r.Figures.Faults)
	}
	if log := d.file("report/commands.log"); !strings.Contains(log, "private") || strings.Contains(log, "TOKEN=secret") ||
		!strings.Contains(log, "DRILL_OTHER_PEER_HOSTS=127.") || d.file("healed") != "\n" {
		t.Errorf("want one heal, and a log with the output and the members but no credentials:\n%s", log)
	}
	if shared := d.file("report/report.json") + d.file("report/report.html"); strings.Contains(shared, "private") || strings.Contains(shared, "echo") {
		t.Error("the report contains a command or its output")
	}
}

func TestUnsafeMemberName(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, cluster.Config{InMemory: true})
	for _, n := range c.Nodes {
		for _, arg := range n.Args() {
			if strings.HasPrefix(arg, "--initial-cluster=") || arg == "--name=n2" {
				n.Set(strings.Replace(arg, "n2", "$(touch x)", 1))
			}
		}
	}
	c.StartAll()
	c.AwaitHealthy()
	d := start(t, c, failover+`--inject 'sh -c "echo $DRILL_TARGETS $DRILL_OTHERS"' --heal 'touch x'`)
	d.ends(2, `"$(touch x)", which is unsafe`)
	if _, err := os.Stat(filepath.Join(d.dir, "x")); err == nil {
		t.Error("a command has run")
	}
}

// In each case, --inject leaves a child that ignores SIGTERM and holds a lock. --heal needs that lock.
func TestHealAlwaysRuns(t *testing.T) {
	if signal.Ignored(unix.SIGHUP) { // under nohup; a child inherits an ignored signal, but not a handler
		signal.Notify(make(chan os.Signal, 1), unix.SIGHUP)
	}
	t.Parallel()
	for _, tc := range []struct {
		name, inject, heal, flags string
		signal                    unix.Signal
		code                      int
		says                      string
	}{
		{name: "SIGHUP", signal: unix.SIGHUP, code: 129},
		{name: "SIGQUIT", signal: unix.SIGQUIT, code: 131},
		{name: "SIGABRT", signal: unix.SIGABRT, code: 134},
		{name: "SIGSEGV", signal: unix.SIGSEGV, code: 139},
		{name: "Ctrl-Z", inject: "kill -TSTP $PPID; exit 3", code: 1},
		{name: "SIGTERM", signal: unix.SIGTERM, code: 143},
		{name: "closed output", signal: unix.SIGINT, code: 130, flags: "&> >(sed /expire/q)"},
		{name: "second Ctrl-C", signal: unix.SIGINT, code: 130, heal: "sleep 2; kill -INT $PPID; sleep 1; echo >>healed", says: "without a report"},
		{name: "failure", inject: "exit 3", code: 1, says: "--inject failed: exit status 3"},
		{name: "timeout", flags: "--exec-timeout 3s", code: 1, says: "--inject did not finish"},
		{name: "abort", inject: "kill -STOP $n1 $n2", heal: "kill -CONT $n1 $n2; echo >>healed", code: 1, says: "ABORTED: no member"},
		{name: "failed heal", inject: "false", heal: "echo >>healed; false", code: 1, says: "Heal it manually"},
		{name: "both fail", inject: "exit 3", heal: "echo >>healed; exit 4", code: 1, says: "ABORTED: --inject failed: exit status 3 (see commands.log), and then --heal failed"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if tc.name != "SIGHUP" && tc.name != "failed heal" {
				long(t)
			}
			d := start(t, started(t, cluster.Config{InMemory: true}), fmt.Sprintf(
				`%s --inject 'exec 9>lock; flock 9; trap "" TERM; sleep 100 & echo injected >events; %s' --heal 'flock -w 20 lock true || exit; %s' %s`,
				failover, cmp.Or(tc.inject, "wait"), cmp.Or(tc.heal, "echo >>healed"), tc.flags))
			if d.awaitEvent(); tc.signal != 0 {
				d.Signal(tc.signal)
			}
			if d.ends(tc.code, tc.says); d.file("healed") != "\n" {
				t.Errorf("--heal has finished %d times, want once", len(d.file("healed")))
			}
		})
	}
}

// onHosts starts each member in its own network namespace, and returns the manual's nftables example for them. Its ssh is a script that
// enters those namespaces, and refuses any other host.
func onHosts(t *testing.T, cfg cluster.Config) (c *cluster.Cluster, partition string) {
	hosts.Require(t)
	network, ssh, dir := hosts.NewNetwork(t, hosts.LargeMTU), "#!/bin/sh\nhost=$1; shift\n", t.TempDir()
	cfg.InMemory, cfg.Host = true, func(string) cluster.Host {
		h := network.Add().Host
		ssh += fmt.Sprintf("[ $host = root@%s ] && exec %s sh -c \"$*\"\n", h.IP, strings.Join(h.Enter, " "))
		return h
	}
	c = started(t, cfg)
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "ssh"), []byte(ssh), 0o755))
	manual, err := os.ReadFile("../../../../docs/drills.md")
	testkit.Must(t, err)
	example := regexp.MustCompile("(?s)### nftables.*?```sh\n(.*?)\n```").FindSubmatch(manual)[1]
	return c, fmt.Sprintf("env PATH='%s':$PATH %s", dir, example)
}

func TestNftablesExample(t *testing.T) {
	long(t)
	c, partition := onHosts(t, cluster.Config{Nodes: 5})
	r := start(t, c, partition).ends(0, "12 of 12 guarantees held", "client with all endpoints: Round 3")
	if strings.Contains(strings.Join(r.Experiences, ""), "the watch stopped") {
		t.Errorf("a watch that requires a leader has not left the minority: %q", r.Experiences)
	}
}

// TestEtcd looks for false violations. A slow election may abort a run, whose history is still checked.
func TestEtcd(t *testing.T) {
	long(t)
	for _, version := range []string{"3.5", "3.6", "3.7"} {
		t.Run(version, func(t *testing.T) {
			etcd := cluster.Etcd(t)
			if version != "3.7" {
				etcd.Path = cluster.OlderEtcd(t, "etcd", version)
			}
			c, partition := onHosts(t, cluster.Config{Program: etcd})
			for run := range 8 {
				var d *drill
				switch run % 4 {
				case 0:
					d = start(t, c, pause)
				case 1:
					d = start(t, c, partition+" --rounds 1 --recovery-timeout 15m")
				case 2:
					d = start(t, c, failover+"--inject 'echo $DRILL_TARGETS >events' --heal 'echo start >events'")
					name := d.awaitEvent()
					target := c.Nodes[slices.IndexFunc(c.Nodes, func(n *cluster.Node) bool { return n.Name == name })]
					target.Kill()
					d.awaitEvent()
					target.Start()
				case 3:
					d = observe(t, c, "")
					_, err := c.Client().Compact(t.Context(), awaitWrites(t, c.Client(), 20))
					testkit.Must(t, err)
					c.KillAll()
					d.AwaitLine("writes pause", limit)
					d.pressEnter()
					c.StartAll()
				}
				r := d.ends(anyVerdict, "links between members are not", "writes lost: 0")
				if r.Verdict != report.Passed && !strings.HasPrefix(r.Aborted, "no member acknowledged") {
					t.Errorf("run %d: %s", run, r.Summary)
				}
			}
		})
	}
}

// etcd's learners serve no writes and no linearizable reads. The learner is among the endpoints.
func TestEtcdWithLearner(t *testing.T) {
	long(t)
	c := started(t, cluster.Config{Program: cluster.Etcd(t), InMemory: true})
	learner := c.Add()
	testkit.Eventually(t, "etcd adds the learner", func() bool {
		_, err := c.Client(0).MemberAddAsLearner(t.Context(), []string{learner.PeerURL()})
		return err == nil
	})
	var peers []string
	for _, n := range c.Nodes {
		peers = append(peers, n.Name+"="+n.PeerURL())
	}
	learner.Set("--initial-cluster="+strings.Join(peers, ","), "--initial-cluster-state=existing")
	learner.Start()
	learner.AwaitReady()
	start(t, c, "quorumctl drill observe --duration 1s").ends(0, "The learner n4 was left out")
}
