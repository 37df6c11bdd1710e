package backend

import (
	"errors"
	"sync" //determinism:ok readers come from goroutines of their own; who is first changes no answer

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// gate is where transactions get into bbolt and out of it.
//
// bbolt begins a transaction by reading its meta pages, under locks that it never gives back if the disk cannot read them and
// it panics. Whoever needs one of the locks afterwards hangs, also to end a transaction or to close the file. So transactions
// begin and end one at a time, and once one has panicked none goes there again: the handle is lost.
type gate struct {
	mu   sync.Mutex
	lost error
	// ajar says that the owner is where bbolt makes it wait for readers to end. They must not wait meanwhile for one that
	// begins, because that one waits for the owner.
	ajar bool
}

// pass runs f, which begins or ends a transaction. Of a lost handle it returns the damage at once.
func (g *gate) pass(f func() error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.lost != nil {
		return g.lost
	}
	err := g.run(f)
	if errors.Is(err, ErrDamaged) {
		g.lost = err
	}
	return err
}

func (g *gate) run(f func() error) error {
	if g.ajar {
		g.mu.Unlock()
		defer g.mu.Lock()
	}
	return guard(f)
}

// whileAjar runs f, in which the owner may wait for readers.
func (g *gate) whileAjar(f func() error) error {
	g.set(true)
	defer g.set(false)
	return f()
}

func (g *gate) set(ajar bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ajar = ajar
}

// lose ends the handle for a panic elsewhere.
func (g *gate) lose(why error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lost = why
}

func (g *gate) isLost() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lost != nil
}

// Lost reports whether bbolt has panicked where it may have kept a lock. Every transaction of a lost handle fails, whatever the file
// holds.
func (d *DB) Lost() bool {
	h := d.acquire()
	defer d.release(h)
	return h.gate.isLost()
}

func (h *handle) begin(writable bool) (tx *bbolt.Tx, err error) {
	err = h.gate.pass(func() (err error) {
		tx, err = h.bolt.Begin(writable)
		return err
	})
	if errors.Is(err, berrors.ErrDatabaseNotOpen) {
		err = ErrClosed
	}
	return tx, err
}

// end gives back the pages of a read transaction.
func (h *handle) end(tx *bbolt.Tx) { _ = h.gate.pass(tx.Rollback) }
