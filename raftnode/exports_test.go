package raftnode_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// backup is a client that wants the state.
type backup struct {
	n     *node
	e     raftnode.Export
	state *apply.Export
}

// export asks a node for its state, and tells of what becomes of that.
func (n *node) export(name string) *backup {
	b := &backup{n: n}
	b.e.Ready = func(state *apply.Export, err error) {
		if b.state = state; err != nil {
			n.say("%s: %v", name, err)
			return
		}
		n.say("%s: revision %d", name, state.Revision)
	}
	b.e.Recalled = func(why error) {
		n.say("%s recalled: %v", name, why)
		b.state.Close()
	}
	n.guard(func() { n.raft.Export(&b.e) })
	return b
}

// read returns the values in the exported file, and gives the state back.
func (b *backup) read() (values string) {
	t := b.n.c.t
	t.Helper()
	var file bytes.Buffer
	_, err := b.state.Count(func() error { return nil })
	if err == nil {
		_, err = b.state.WriteTo(&file)
	}
	b.end(err)
	if err != nil {
		return err.Error()
	}
	path := filepath.Join(t.TempDir(), "exported")
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(backend.Key).ForEach(func(_, v []byte) error {
			values += string(v) + "\n"
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func (b *backup) end(err error) {
	b.state.Close()
	b.n.guard(func() { b.n.raft.EndExport(&b.e, err) })
	b.n.c.settle()
}

// led is a cluster of three that the first one leads.
func led(t testing.TB) *cluster {
	c := newCluster(t, 3, raftnode.Config{BallastBytes: -1})
	c.tick(11, c.node(1))
	c.expect("n1: leads")
	return c
}

func (c *cluster) expect(what string) {
	c.t.Helper()
	if said := c.take(); !strings.Contains(said, what) {
		c.t.Fatalf("not said: %s\n%s", what, said)
	}
}

// An export has what another member has acknowledged before, and nothing that came later, whatever the member applies meanwhile.
func TestExportHasWhatWasAcknowledged(t *testing.T) {
	c := led(t)
	leader, follower := c.node(1), c.node(3)
	follower.held["apply"] = true
	leader.propose("put", putRequest("k", "before"))
	c.settle()
	c.expect("put: done")
	b := follower.export("backup")
	c.settle()
	follower.held["apply"] = false
	c.settle()
	c.expect("backup: revision 2")
	leader.propose("put", putRequest("k", "after"))
	c.tick(5, c.nodes...)
	if got := b.read(); !strings.Contains(got, "before") || strings.Contains(got, "after") {
		t.Errorf("exported: %q", got)
	}
}

// Without a leader an export has what the member has applied, after one election timeout.
func TestExportWithoutALeader(t *testing.T) {
	c := led(t)
	c.node(1).propose("put", putRequest("k", "v"))
	c.tick(2, c.nodes...)
	c.node(1).crash(false)
	c.node(2).crash(false)
	c.take()
	b := c.node(3).export("backup")
	c.tick(9, c.node(3))
	if said := c.take(); strings.Contains(said, "backup") {
		t.Errorf("too soon: %s", said)
	}
	c.tick(1, c.node(3))
	c.expect("backup: revision 2")
	b.read()
}

func TestExportsAreFew(t *testing.T) {
	c := newCluster(t, 1, raftnode.Config{BallastBytes: -1})
	n := c.node(1)
	first, _ := n.export("first"), n.export("second")
	n.export("third")
	c.settle()
	c.expect("third: this member is already sending 2 snapshots")
	first.read()
	n.export("fourth")
	c.settle()
	c.expect("fourth: revision 1")
	stopped := false
	n.guard(func() { n.raft.Stop(func(error) { stopped = true }) })
	c.settle()
	if said := c.take(); !stopped || !strings.Contains(said, "second recalled: server stopped") ||
		!strings.Contains(said, "fourth recalled: server stopped") {
		t.Errorf("stopped: %v\n%s", stopped, said)
	}
	n.export("fifth")
	c.expect("fifth: server stopped")
}

// What the node needs the state for, or the disk its space, takes exports back, and refuses others.
func TestExportsAreRecalled(t *testing.T) {
	t.Run("the state is damaged", func(t *testing.T) {
		c := led(t)
		n := c.node(3)
		n.propose("put", putRequest("a", "precious"))
		c.settle()
		b := n.export("backup")
		other := n.export("other")
		c.settle()
		c.take()
		n.rotValue("precious")
		c.node(1).paused, c.node(2).paused = true, true // so that no peer supplies another state yet
		b.end(errors.Join(backend.ErrDamaged, errors.New("row 5")))
		c.settle() // the check of the file
		if said := c.take(); !strings.Contains(said, "other recalled: the state of this member is being replaced") {
			t.Errorf("%s", said)
		}
		n.export("late")
		c.expect("late: the state of this member is being replaced: " + backend.ErrDamaged.Error())
		other.end(backend.ErrDamaged) // this is about a state that is given up
		c.node(1).paused, c.node(2).paused = false, false
		c.tick(50, c.nodes...)
		b = n.export("rebuilt")
		c.settle()
		c.expect("rebuilt: revision 2")
		b.read()
	})
	t.Run("the disk is full", func(t *testing.T) {
		c := newCluster(t, 1, raftnode.Config{BallastBytes: 10_000, FlushInterval: time.Second})
		n := c.node(1)
		n.fs.SetCapacity(n.fs.Used() + 15_000)
		c.tick(20, n)
		n.export("backup")
		c.settle()
		if said := c.take(); !n.view.NoSpace() || !strings.Contains(said, "backup: revision 1") {
			t.Fatalf("want a snapshot under the alarm: %s", said)
		}
		n.raft.OnStateWrite(func() error { return &os.PathError{Op: "write", Path: "db", Err: syscall.ENOSPC} })
		n.propose("compact", compactRequest(1))
		c.tick(15, n)
		c.expect("backup recalled: this member's disk is nearly full")
		late := n.export("late")
		c.tick(25, n) // further commits fail
		if said := c.take(); !strings.Contains(said, "late: revision 1") || strings.Contains(said, "recalled") {
			t.Fatalf("want a snapshot from a full disk: %s", said)
		}
		if problem := late.read(); problem != "" {
			t.Error(problem)
		}
	})
	t.Run("a commit waits", func(t *testing.T) {
		c := newCluster(t, 1, raftnode.Config{BallastBytes: -1})
		n := c.node(1)
		n.export("backup")
		c.settle()
		c.take()
		n.held["flush"] = true
		n.propose("put", putRequest("k", "v"))
		c.tick(9, n)
		if said := c.take(); strings.Contains(said, "recalled") {
			t.Errorf("too soon: %s", said)
		}
		c.tick(5, n)
		c.expect("backup recalled: this member's state file must be remapped to grow")
	})
}

// TestExportHoldsUpNobody lets a real state file outgrow its mapping while a client has the state: bbolt waits for the client, and
// the node sees to it that it need not wait for long.
func TestExportHoldsUpNobody(t *testing.T) {
	machine, err := env.NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer machine.Close()
	e := machine.Env()
	n, err := raftnode.Open(e, raftnode.Config{
		ClusterID: 1, MemberID: 1, Members: []apply.Member{{ID: 1}}, BallastBytes: -1, ScrubRate: -1,
		Backend: backend.Options{MapBytes: 1 << 20, NoSync: true},
		Failed:  func(err error) { t.Error(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	var loop sync.WaitGroup
	loop.Go(machine.Run)
	defer loop.Wait()
	defer machine.Stop()
	e.Post(n.Start)

	var state *apply.Export
	given, recalled := make(chan error, 1), make(chan error, 1)
	export := &raftnode.Export{
		Ready:    func(s *apply.Export, err error) { state = s; given <- err },
		Recalled: func(why error) { recalled <- why },
	}
	e.Post(func() { n.Export(export) })
	if err := <-given; err != nil {
		t.Fatal(err)
	}
	for i := 0; ; i++ {
		done := make(chan error, 1)
		put := &raftnode.Proposal{
			Request: putRequest(fmt.Sprint("k", i), strings.Repeat("v", 1<<20)),
			Done:    func(_ apply.Response, err error) { done <- err },
		}
		e.Post(func() { n.Propose(put) })
		select {
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
			continue
		case why := <-recalled:
			if !errors.Is(why, raftnode.ErrExportHoldsUp) {
				t.Error(why)
			}
		}
		state.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
		break
	}
	stopped := make(chan error, 1)
	e.Post(func() { n.Stop(func(err error) { stopped <- err }) })
	if err := <-stopped; err != nil {
		t.Error(err)
	}
}

// A process may die at any moment between the question and the answer: nothing holds on to its file.
func TestExportInterrupted(t *testing.T) {
	for steps := range 40 {
		c := newCluster(t, 1, raftnode.Config{BallastBytes: -1})
		n := c.node(1)
		n.propose("put", putRequest("k", "v"))
		b := n.export("backup")
		for range steps {
			c.step()
		}
		if steps%2 == 1 {
			if b.state != nil {
				b.state.Close()
			}
			n.guard(func() { n.raft.EndExport(&b.e, nil) })
		}
		n.crash(steps%3 == 0)
		n.open()
		c.settle()
		c.tick(15, n)
		if n.raft == nil || !n.stat.Ready {
			t.Fatalf("after %d steps: %s", steps, c.take())
		}
	}
}
