package backend

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// allRows is the content of an export that leaves nothing out.
func allRows() (all []Content) {
	for _, name := range buckets {
		all = append(all, Content{Bucket: name, Rows: func(tx *bbolt.Tx, _ bool, add func(key, value []byte) error) error {
			return tx.Bucket(name).ForEach(add)
		}})
	}
	return all
}

func goOn() error { return nil }

// export writes the state of d as it is now to a file, and returns its path.
func export(t testing.TB, d *DB, content []Content) string {
	t.Helper()
	pin, err := d.Pin()
	if err != nil {
		t.Fatal(err)
	}
	defer pin.Close()
	x, err := pin.Export(content, goOn)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	n, err := x.WriteTo(&file)
	if err != nil || n != int64(file.Len()) || n != x.Size() {
		t.Fatalf("%d bytes, %d written, %d announced: %v", file.Len(), n, x.Size(), err)
	}
	path := filepath.Join(ramDir(t), "exported")
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// randomRows fills each bucket in a way of its own: with nothing, with many small rows, with rows of several pages, or with keys so
// long that the tree has many levels.
func randomRows(rng *rand.Rand, b *Batch, rows map[string]string) {
	for _, name := range buckets {
		key, value, count := 1+rng.IntN(40), rng.IntN(100), rng.IntN(3000)
		switch rng.IntN(5) {
		case 0:
			count = rng.IntN(2)
		case 1:
			value, count = 20_000, rng.IntN(60)
		case 2:
			key, count = 3000, rng.IntN(200)
		case 3: // rows around the size of a page
			const headerBytes = 16 + 16 // of the page and of one element
			value, count = boltfile.WriterPageSize-headerBytes-key+rng.IntN(5)-2, rng.IntN(20)
		}
		for i := range count {
			k := fmt.Sprintf("%06d%s", i, strings.Repeat("k", rng.IntN(key)))
			v := strings.Repeat(string(rune('a'+i%26)), value)
			if value > boltfile.WriterPageSize {
				v = v[:rng.IntN(value)]
			}
			b.Put(name, []byte(k), []byte(v))
			rows[string(name)+"/"+k] = v
		}
	}
}

// TestExport writes random states anew: bbolt's own check finds nothing wrong with the files, they have the same rows, and can be
// written on.
func TestExport(t *testing.T) {
	for seed := range testkit.FixedSeeds(t, 30) {
		if err := exportSeed(t, seed); err != nil {
			t.Fatal(err)
		}
	}
}

func exportSeed(t *testing.T, seed uint64) error {
	rng := rand.New(rand.NewPCG(seed, 0xe))
	d := mustCreate(t, newFS(t), nil)
	defer d.Close()
	b, rows := new(Batch), map[string]string{}
	randomRows(rng, b, rows)
	if err := d.Commit(b); err != nil {
		return err
	}
	path := export(t, d, allRows())
	defer os.Remove(path)

	written, err := openBolt(path, options(), false, nil)
	if err != nil {
		return err
	}
	defer written.Close()
	if err := errors.Join(checkPages(written), sameContent(written, rows)); err != nil {
		return err
	}
	if written.pageSize != boltfile.WriterPageSize {
		return fmt.Errorf("pages of %d bytes", written.pageSize)
	}
	change := new(Batch)
	for row := range rows {
		if bucket, key, _ := strings.Cut(row, "/"); rng.IntN(3) == 0 {
			change.Delete([]byte(bucket), []byte(key))
			delete(rows, row)
		}
	}
	randomRows(rng, change, rows)
	if err := written.Commit(change); err != nil {
		return fmt.Errorf("write on: %w", err)
	}
	if err := errors.Join(checkPages(written), sameContent(written, rows)); err != nil {
		return fmt.Errorf("after more writes: %w", err)
	}
	return nil
}

// TestExportLeavesNoTrace: what was deleted is still in the state file, and not in one that is written anew.
func TestExportLeavesNoTrace(t *testing.T) {
	fsys := newFS(t)
	d := mustCreate(t, fsys, put(Key, "k", strings.Repeat("secret", 1000)))
	defer d.Close()
	change := new(Batch)
	change.Delete(Key, []byte("k"))
	if err := d.Commit(change); err != nil {
		t.Fatal(err)
	}
	own, err := os.ReadFile(dbPath(fsys))
	if err != nil || !bytes.Contains(own, []byte("secret")) {
		t.Fatalf("the state file has forgotten it, too: %v", err)
	}
	if written, err := os.ReadFile(export(t, d, allRows())); err != nil || bytes.Contains(written, []byte("secret")) {
		t.Errorf("a deleted value is in the exported file (%v)", err)
	}
}

// TestExportOfBadRows: whatever is wrong with the rows ends the file before its end, as damage.
func TestExportOfBadRows(t *testing.T) {
	d := mustCreate(t, newFS(t), nil)
	defer d.Close()
	runs := 0
	key := func(add func(key, value []byte) error, keys ...string) (err error) {
		for _, k := range keys {
			if err == nil {
				err = add([]byte(k), nil)
			}
		}
		return err
	}
	for name, rows := range map[string]func(add func(key, value []byte) error) error{
		"out of order": func(add func(key, value []byte) error) error { return key(add, "b", "a") },
		"twice":        func(add func(key, value []byte) error) error { return key(add, "a", "a") },
		"no key":       func(add func(key, value []byte) error) error { return key(add, "") },
		"more than were counted": func(add func(key, value []byte) error) error {
			runs++
			return add([]byte("a"), make([]byte, runs*boltfile.WriterPageSize))
		},
	} {
		pin, err := d.Pin()
		if err != nil {
			t.Fatal(err)
		}
		x, err := pin.Export([]Content{{Bucket: Key, Rows: func(_ *bbolt.Tx, _ bool, add func(key, value []byte) error) error {
			return rows(add)
		}}}, goOn)
		if err == nil {
			_, err = x.WriteTo(new(bytes.Buffer))
		}
		if !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
		pin.Close()
	}
}

// TestExportEndsEarly: the error of whoever takes the file, or has lost interest, is returned as it is.
func TestExportEndsEarly(t *testing.T) {
	d := mustCreate(t, newFS(t), put(Key, "k", "v"))
	defer d.Close()
	pin, err := d.Pin()
	if err != nil {
		t.Fatal(err)
	}
	defer pin.Close()
	enough := errors.New("enough")
	if _, err := pin.Export(allRows(), func() error { return enough }); err != enough {
		t.Errorf("while pages are counted: %v", err)
	}
	x, err := pin.Export(allRows(), goOn)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := x.WriteTo(failingWriter{enough}); err != enough {
		t.Errorf("while pages are written: %v", err)
	}
}
