package raftnode_test

import (
	"runtime"
	"testing"
	"weak"

	"github.com/quorumkv/quorumkv/raftnode"
)

// The server's callback refers to the view that the read has got, so a read that stays in memory pins an old state.
func TestServedReadIsForgotten(t *testing.T) {
	c, n := alone(t, raftnode.Config{})
	n.held["apply"] = true
	n.propose("", putRequest("k", "v"))
	c.settle()
	read := weak.Make(n.read("k"))
	c.settle()
	if runtime.GC(); read.Value() == nil {
		t.Fatal("the read has not waited for the apply")
	}
	n.held["apply"] = false
	c.settle()
	if runtime.GC(); read.Value() != nil {
		t.Error("the read is still in memory")
	}
	runtime.KeepAlive(c)
}
