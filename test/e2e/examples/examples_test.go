package examples

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	folder   = "../../../examples"
	patience = time.Minute
)

// language says how to run the programs put, watch, lock and leader.
type language struct {
	name    string
	program string // that has to be installed
	install string // how
	compile []string
	run     func(out, name string) []string
}

var languages = []language{
	{
		name: "go", program: "go", install: "https://go.dev/doc/install",
		compile: []string{"env", "CGO_ENABLED=0", "go", "-C", folder, "build", "-trimpath", "-ldflags=-s -w", "-o", "OUT/", "./go/..."}, // as make does
		run:     func(out, name string) []string { return []string{filepath.Join(out, name)} },
	},
	{
		name: "python", program: "python3", install: "apt-get install python3",
		run: func(_, name string) []string { return []string{"python3", "-Bu", folder + "/python/" + name + ".py"} },
	},
	{
		name: "java", program: "javac", install: "apt-get install default-jdk-headless",
		compile: []string{"sh", "-c", "javac -Xlint:all,-serial,-try -Werror -d OUT " + folder + "/java/*.java"},
		run: func(out, name string) []string {
			return []string{"java", "-XX:TieredStopAtLevel=1", "-cp", out, strings.ToUpper(name[:1]) + name[1:]}
		},
	},
	{
		name: "javascript", program: "node", install: "apt-get install nodejs",
		run: func(_, name string) []string { return []string{"node", folder + "/javascript/" + name + ".mjs"} },
	},
}

// build compiles the programs, if the language needs that, and returns the output directory.
func (l language) build(t *testing.T) string {
	t.Helper()
	out := t.TempDir()
	if l.compile != nil {
		command := strings.Split(strings.ReplaceAll(strings.Join(l.compile, "\n"), "OUT", out), "\n")
		if r := cluster.Run(t, command[0], command[1:], 5*patience); r.Code != 0 {
			t.Fatalf("%q: exit code %d\n%s%s", command, r.Code, r.Stdout, r.Stderr)
		}
	}
	return out
}

func TestPrograms(t *testing.T) {
	for _, l := range languages {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			if _, err := exec.LookPath(l.program); err != nil {
				t.Skipf("%s is not installed: %s", l.program, l.install)
			}
			out := l.build(t)
			ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
			defer cancel()
			c := cluster.Start(t, cluster.Config{InMemory: true})
			story{t, ctx, c, func(name string) []string { return l.run(out, name) }}.tell()
		})
	}
}

// story is what the programs of one language live through.
type story struct {
	t       *testing.T
	ctx     context.Context
	cluster *cluster.Cluster
	command func(name string) []string
}

// start runs a program that knows the members with these positions.
func (s story) start(name string, members ...int) *cluster.Command {
	s.t.Helper()
	endpoints := strings.Join(s.cluster.Endpoints(members...), ",")
	return cluster.Background(s.t, "env", append([]string{"ETCDCTL_ENDPOINTS=" + endpoints}, s.command(name)...))
}

// tell has two leases of 10 seconds end side by side, and tries the programs without a lease meanwhile.
func (s story) tell() {
	t := s.t
	down := s.cluster.Followers()[0] // for a while. The death of a follower prolongs no lease
	all := []int{down, (down + 1) % 3, (down + 2) % 3}

	// A process that stands still is dead to the others.
	holder, leader := s.start("lock", all...), s.start("leader", all...)
	holder.AwaitLine("locked", patience)
	holder.Signal(unix.SIGSTOP)
	client := s.cluster.Client(all[1:]...)
	held, err := client.Get(s.ctx, "locks/report/", clientv3.WithPrefix())
	if err != nil || len(held.Kvs) != 1 {
		t.Fatalf("the lock has %v, %v", held, err)
	}
	leader.AwaitLine("this process leads", patience)
	leader.Signal(unix.SIGSTOP)
	next, candidate := s.start("lock", all...), s.start("leader", all...)
	next.AwaitLine("waiting for the lock", patience)
	candidate.AwaitLine("standing for election", patience)
	holder.Signal(unix.SIGKILL)

	if code, output := s.start("put", all...).AwaitExit(patience); code != 0 || output != "greeting = hello" {
		t.Errorf("put: exit code %d\n%s", code, output)
	}
	// A member must not be killed while next writes: the outcome would be unknown, and the program would rightly exit. So next either
	// waits for another TTL, or has already got the lock and finishes first.
	s.changes(down, all, func() {
		if _, err := client.KeepAliveOnce(s.ctx, clientv3.LeaseID(held.Kvs[0].Lease)); err != nil {
			next.AwaitLine("unlocked", patience)
		}
	})

	next.AwaitLine("locked", patience)
	candidate.AwaitLine("this process leads", patience)
	leader.Signal(unix.SIGCONT)
	leader.AwaitLine("no longer the leader", patience)
	candidate.Signal(unix.SIGKILL)
	if code, output := next.AwaitExit(patience); code != 0 || !strings.HasSuffix(output, "wrote page 3\nunlocked") {
		t.Errorf("the second to lock: exit code %d\n%s", code, output)
	}
	s.loseLock(all)
	leader.AwaitLines("this process leads", 2, patience)
}

// changes has a watch outlive its member, and another one come back too late.
func (s story) changes(down int, all []int, beforeKill func()) {
	s.t.Helper()
	client := s.cluster.Client(all[1:]...)
	put := func(key, value string) int64 {
		s.t.Helper()
		answer, err := client.Put(s.ctx, key, value)
		if err != nil {
			s.t.Fatal(err)
		}
		return answer.Header.Revision
	}
	watch, late := s.start("watch", all...), s.start("watch", down)
	watch.AwaitLine("greeting = hello", patience)
	late.AwaitLine("greeting = hello", patience)
	put("greeting", "good morning")
	watch.AwaitLine("greeting = good morning", patience)
	late.AwaitLine("greeting = good morning", patience)

	watch.Signal(unix.SIGSTOP)
	late.Signal(unix.SIGSTOP)
	beforeKill()
	s.cluster.Nodes[down].Kill()
	put("greetings", "from two members")
	if _, err := client.Delete(s.ctx, "greetings"); err != nil {
		s.t.Fatal(err)
	}
	watch.Signal(unix.SIGCONT)
	watch.AwaitLine("greetings = from two members", patience) // only who goes on where it was sees a key that is gone
	watch.AwaitLine("greetings is deleted", patience)

	if _, err := client.Compact(s.ctx, put("greeting", "good night")); err != nil {
		s.t.Fatal(err)
	}
	s.cluster.Nodes[down].Restart()
	late.Signal(unix.SIGCONT)
	late.AwaitLine("read all keys again", patience)
	late.AwaitLine("greeting = good night", patience)
}

// loseLock ends the lease of a process that has the lock.
func (s story) loseLock(all []int) {
	s.t.Helper()
	loser := s.start("lock", all...)
	loser.AwaitLine("locked", patience)
	client := s.cluster.Client(all[1:]...)
	queue, err := client.Get(s.ctx, "locks/report/", clientv3.WithPrefix())
	if err != nil || len(queue.Kvs) != 1 {
		s.t.Fatalf("the lock has %v, %v", queue, err)
	}
	revoked, err := client.Revoke(s.ctx, clientv3.LeaseID(queue.Kvs[0].Lease))
	if err != nil {
		s.t.Fatal(err)
	}
	code, output := loser.AwaitExit(patience)
	if code <= 0 || !strings.Contains(output, "the lock was lost") {
		s.t.Errorf("who lost the lock: exit code %d\n%s", code, output)
	}
	report, err := client.Get(s.ctx, "report")
	if err != nil || len(report.Kvs) != 1 || report.Kvs[0].ModRevision > revoked.Header.Revision {
		s.t.Errorf("without the lock it wrote %v, %v", report, err)
	}
}
