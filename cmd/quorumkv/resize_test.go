package main

import (
	"bytes"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/local"
	"github.com/quorumkv/quorumkv/internal/local/fakenode"
)

// resized runs the cluster with another number of nodes, and returns their rows of the table.
func resized(t *testing.T, dir string, nodes int) (rows map[string][]string, said string) {
	t.Helper()
	p := startProcess(t, nil, "cluster", "--data-dir", dir, "--nodes", strconv.Itoa(nodes))
	p.await("Ctrl-C stops")
	rows, said = p.rows(), strings.Join(p.seen, "\n")
	p.signal(syscall.SIGTERM)
	if _, status := p.end(); status != 0 {
		t.Errorf("%d nodes: exit status %d, %s", nodes, status, p.errs.String())
	}
	return rows, said
}

// A cluster grows and shrinks. Ports are used again, names and directories are not.
func TestClusterIsResized(t *testing.T) {
	dir, port := filepath.Join(t.TempDir(), "c"), freePort(t, 5)
	p := startProcess(t, nil, "cluster", "--data-dir", dir, "--port", strconv.Itoa(port))
	p.await("Ctrl-C stops all members")
	p.signal(syscall.SIGTERM)
	p.end()
	for _, c := range []struct {
		count int
		nodes string
		says  string
	}{
		{5, "n1 n2 n3 n4 n5", "adding n4 and n5\n"},
		{3, "n1 n2 n3", "starting 3 members in " + dir + ", and n4 and n5, which will be removed\n"},
		{5, "n1 n2 n3 n6 n7", "adding n6 and n7\n"},
		{1, "n1", "n2 was removed from the cluster; " + filepath.Join(dir, "n2") + " is no longer needed\n"},
		{3, "n1 n8 n9", " is healthy (3 of 3)\n"},
		{3, "n1 n8 n9", "starting 3 members in " + dir + "\n"},
	} {
		rows, said := resized(t, dir, c.count)
		names := slices.Sorted(maps.Keys(rows))
		if strings.Join(names, " ") != c.nodes || !strings.Contains(said, c.says) {
			t.Fatalf("--nodes %d: nodes %q, want %s, and %q in:\n%s", c.count, names, c.nodes, c.says, said)
		}
		for i, name := range names {
			if want := "http://127.0.0.1:" + strconv.Itoa(port+portStride*i); rows[name][2] != want {
				t.Errorf("%s of %d serves clients at %s, want %s", name, c.count, rows[name][2], want)
			}
		}
	}
	log, err := os.ReadFile(filepath.Join(dir, "n2.log"))
	if err != nil || !strings.Contains(string(log), "hands leadership over to 1") {
		t.Errorf("the leader left without a handover (%v):\n%s", err, log)
	}
	if rows, _ := resized(t, dir, 1); len(rows) != 1 {
		t.Errorf("one node: %v", rows)
	}
}

// Wherever a change is interrupted, the same command completes it.
func TestClusterIsResizedAfterKill(t *testing.T) {
	dir, port := filepath.Join(t.TempDir(), "c"), freePort(t, 5)
	p := startProcess(t, nil, "cluster", "--data-dir", dir, "--port", strconv.Itoa(port))
	p.await("Ctrl-C stops all members")
	p.signal(syscall.SIGTERM)
	p.end()
	for _, c := range []struct {
		nodes int
		line  string // after which it is killed
	}{
		{5, "adding "}, {3, " stopped"}, {5, " is healthy (4 of 5)"}, {3, " was removed from the cluster"},
	} {
		p := startProcess(t, nil, "cluster", "--data-dir", dir, "--nodes", strconv.Itoa(c.nodes))
		p.await(c.line)
		p.signal(syscall.SIGKILL)
		p.end()
		awaitPorts(t, dir)
		if rows, said := resized(t, dir, c.nodes); len(rows) != c.nodes {
			t.Fatalf("killed after %q, it has nodes %v:\n%s", c.line, rows, said)
		}
	}
}

// awaitPorts waits until the nodes of a process that was killed are gone.
func awaitPorts(t *testing.T, dir string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, layoutFile))
	if err != nil {
		t.Fatal(err)
	}
	l, err := decodeLayout(text)
	if err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		err := local.CheckPorts(l.nodes(nil))
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// What cannot leave is told with the reason and the way out.
func TestClusterCannotShrink(t *testing.T) {
	t.Setenv(asProcess, "node")
	t.Setenv(fakenode.Broken, "n3")
	t.Setenv(fakenode.Indispensable, "n2,n3")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	l := founded(shape{Nodes: 3, Port: freePort(t, 3)})
	c, err := local.New(local.Config{Server: self, Nodes: l.nodes(nil)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var out bytes.Buffer
	s := &supervisor{Cluster: c, out: &out, layout: l, count: 1, healthLimit: 20 * time.Second, leaveLimit: 5 * time.Second, stopLimit: 5 * time.Second}
	err = s.run(t.Context(), t.Context())
	want := "cannot remove n2 and n3 from the cluster: too few of the remaining members are healthy to form a quorum; " +
		"n3 exited (exit status 3), see " + c.Nodes()[2].Log + ". Repair them, or keep all members with --nodes 3"
	if err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s\n%s", err, want, out.String())
	}
}

// While authentication is on, nodes do not join by themselves, and nothing is changed.
func TestClusterWithUsersCannotGrow(t *testing.T) {
	dir, port := filepath.Join(t.TempDir(), "c"), freePort(t, 3)
	p := startProcess(t, nil, "cluster", "--data-dir", dir, "--port", strconv.Itoa(port), "--nodes", "1")
	p.await("Ctrl-C stops")
	p.signal(syscall.SIGTERM)
	p.end()
	t.Setenv(fakenode.Users, "yes")
	p = startProcess(t, nil, "cluster", "--data-dir", dir, "--nodes", "3")
	if _, status := p.end(); status != 1 || !strings.Contains(p.errs.String(), "authentication is enabled: "+
		"start the cluster with --nodes 1") {
		t.Errorf("exit status %d, %s", status, p.errs.String())
	}
	if rows, _ := resized(t, dir, 1); len(rows) != 1 {
		t.Errorf("nodes %v", rows)
	}
}

func TestUnconfirmedPromotionIsReported(t *testing.T) {
	c, err := local.New(local.Config{Dir: t.TempDir(), Nodes: []local.NodeConfig{{Name: "n1"}}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var out bytes.Buffer
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	s := &supervisor{Cluster: c, out: &out, layout: layout{Changed: true}}
	if err := s.awaitVotes(expired); err != nil || !strings.Contains(out.String(), "not all members are known to vote") {
		t.Errorf("got %v and %q", err, &out)
	}
}
