package backend

import (
	"errors"
	"fmt"
	"os" //determinism:ok bbolt maps a real file and takes an *os.File

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// Inventory is what lies in a state directory.
type Inventory struct {
	// File is the name of the live generation's bbolt file.
	File string
	// Bytes is its size.
	Bytes int64
	// Leftovers are generations that CURRENT does not name: a crash left them, and the next Open removes them.
	Leftovers []string
	// Attempts counts the attempts to open the live generation that died, as far as they matter: 0, 1 or 2. After two the
	// next Open takes it for damaged.
	Attempts int
	// Quarantine is the reason given to [Condemn] for the live generation, "" if it is not quarantined.
	Quarantine string
}

// Inspect looks at a state directory and changes nothing. The error matches fs.ErrNotExist if there is no CURRENT, and
// ErrDamaged if it cannot be read, or the file that it names is missing, too short, or quarantined. o.Recheck applies.
func (o Options) Inspect(fsys env.FS, dir string) (Inventory, error) {
	g, err := currentGeneration(fsys, dir)
	if err != nil {
		return Inventory{}, fmt.Errorf("inspect state: %w", err)
	}
	v := Inventory{File: g.file(dbName)}
	numbers, err := listGenerations(fsys, dir)
	if err != nil {
		return v, err
	}
	for _, n := range numbers {
		if n != g.number {
			v.Leftovers = append(v.Leftovers, generation{fs: fsys, dir: dir, number: n}.path())
		}
	}
	for i, marker := range [...]string{openingName, reopeningName} {
		switch there, err := g.has(marker); {
		case err != nil:
			return v, fmt.Errorf("inspect state: %w", err)
		case there:
			v.Attempts = i + 1
		}
	}
	if v.Quarantine, err = g.condemned(); err == nil {
		err = g.refuseCondemned(o.Recheck)
	}
	if err != nil {
		return v, fmt.Errorf("inspect state: %w", err)
	}
	if err := checkFile(g.osPath()); err != nil {
		return v, fmt.Errorf("inspect state: %w", err)
	}
	info, err := os.Stat(g.osPath())
	if err != nil {
		return v, fmt.Errorf("inspect state: %w", err)
	}
	v.Bytes = info.Size()
	return v, nil
}

// OpenReadOnly opens the live generation for Read and Pin alone: nothing is written, swept or marked. Its errors are
// those of Open, but for attempts that died: it does not count them.
func OpenReadOnly(fsys env.FS, dir string) (*DB, error) { return Options{}.OpenReadOnly(fsys, dir) }

// OpenReadOnly is the function [OpenReadOnly] with o.Recheck applied.
func (o Options) OpenReadOnly(fsys env.FS, dir string) (*DB, error) {
	g, err := currentGeneration(fsys, dir)
	if err == nil {
		err = g.refuseCondemned(o.Recheck)
	}
	if err == nil {
		err = checkFile(g.osPath())
	}
	if err != nil {
		return nil, fmt.Errorf("open state: %w", err)
	}
	return openState(g.osPath(), g.path())
}

// openState opens a state file read-only. name stands for it in errors.
func openState(path, name string) (*DB, error) {
	d, err := openReadOnly(path)
	if err == nil {
		err = d.requireBuckets()
	}
	if err != nil {
		d.abandon()
		return nil, fmt.Errorf("open state %s: %w", name, classify(err))
	}
	return d, nil
}

// OpenStagedReadOnly is like [OpenReadOnly], for the generation that [Restage] opens.
func OpenStagedReadOnly(fsys env.FS, dir string) (*DB, error) {
	g, err := nominatedGeneration(fsys, dir)
	if err != nil {
		return nil, fmt.Errorf("open staged state: %w", err)
	}
	return openState(g.osPath(), g.path())
}

func openReadOnly(path string) (*DB, error) {
	d := newDB(Options{})
	err := d.open(path, os.O_RDONLY, bbolt.Options{ReadOnly: true})
	if err == nil {
		err = boltfile.CheckStructure(d.file)
	}
	return d, err
}

// CheckTree reads every page of the open file without bbolt, and checks the structure and the order of keys. It also works on a lost
// handle. The error matches ErrDamaged or ErrClosed.
func (d *DB) CheckTree() error {
	h := d.acquire()
	defer d.release(h)
	if h.gate.isLost() { // no commit can reuse pages any more
		return ReadRows(h.file, func([]byte) Row { return func(_, _ []byte) error { return nil } })
	}
	return h.read(func(tx *bbolt.Tx) error {
		// The walk starts at the transaction's root: commits may reuse the pages of any newer state.
		return boltfile.CheckTree(h.tree(tx, tx.Cursor().Bucket()))
	})
}

// CheckPages lets bbolt walk every page of a file and passes what it finds to bad: pages that are in use twice or not at
// all, of no known kind, or with keys out of order. It says nothing about what the pages hold.
//
// A rotten page may kill the process, in a goroutine of bbolt's where no recover can help. So a tool that has more to
// say runs it in a process of its own.
func CheckPages(path string, bad func(error)) error {
	d, err := openReadOnly(path)
	if err == nil {
		err = d.Read(func(tx *bbolt.Tx) error {
			for problem := range tx.Check() { //determinism:ok bbolt's own goroutine; in tools only
				bad(problem)
			}
			return nil
		})
	}
	if err != nil {
		err = fmt.Errorf("check pages of %s: %w", path, classify(err))
	}
	if d.bolt == nil {
		return err
	}
	return errors.Join(err, d.Close())
}
