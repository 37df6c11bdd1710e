package raftnode

import (
	"reflect"
	"unsafe"
)

// OnStateWrite puts itself between bbolt and the state file that is open now: an error of f is the result of a write.
func (n *Node) OnStateWrite(f func() error) {
	field := reflect.ValueOf(n.state.db).Elem().FieldByName("bolt").Elem().FieldByName("ops").FieldByName("writeAt")
	hook := (*func([]byte, int64) (int, error))(unsafe.Pointer(field.UnsafeAddr()))
	write := *hook
	*hook = func(p []byte, off int64) (int, error) {
		if err := f(); err != nil {
			return 0, err
		}
		return write(p, off)
	}
}

// LoseState acts as if a check of the state file had confirmed corruption.
func (n *Node) LoseState(why error) { n.recovery.lose(why, true) }

// StateFailed acts as if an apply had failed.
func (n *Node) StateFailed(why error) { n.recovery.stateFailed(why) }

// Staging reports whether the node has all chunks of a snapshot, and is verifying them.
func (n *Node) Staging() bool { return n.fetcher.current != nil && n.fetcher.current.staging }

// UnpinStreams makes the reads of the open snapshot streams fail.
func (n *Node) UnpinStreams() { n.sender.abandon() }

// PinsState reports whether a snapshot stream may pin the state file.
func (n *Node) PinsState() bool { return n.sender.pinsState() }

// CheckSpace acts on the free disk space without waiting for a tick.
func (n *Node) CheckSpace() {
	free, _ := n.env.FS.Free("")
	n.space.update(free)
}

// Holes returns the bytes of the state file that occupy no disk space.
func (n *Node) Holes() int64 { return n.state.holes }
