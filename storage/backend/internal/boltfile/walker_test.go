package boltfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
)

// TestPagesThatLeadNowhere: bbolt would follow these pages until there is no memory left. The file is refused before that.
func TestPagesThatLeadNowhere(t *testing.T) {
	name := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(name, 0o600, &bbolt.Options{PageSize: 4096, NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		large, err := tx.CreateBucket([]byte("large"))
		if err != nil {
			return err
		}
		for i := range 500 {
			if err := large.Put(fmt.Appendf(nil, "%04d", i), make([]byte, 50*(i%200))); err != nil {
				return err
			}
		}
		small, err := tx.CreateBucket([]byte("small")) // has no page of its own
		if err != nil {
			return err
		}
		return small.Put([]byte("a"), []byte("b"))
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := CheckStructure(bytes.NewReader(whole)); err != nil {
		t.Fatalf("a sound file: %v", err)
	}
	branch, leaf := -1, -1
	for at := 0; at < len(whole); at += 4096 {
		if native.Uint64(whole[at:]) != uint64(at/4096) {
			continue // inside a larger page
		}
		switch kind := native.Uint16(whole[at+8:]); {
		case kind == kindBranch:
			branch = at
		case kind == kindLeaf && native.Uint16(whole[at+10:]) > 3:
			leaf = at
		}
	}
	if branch < 0 || leaf < 0 {
		t.Fatalf("branch at %d, leaf at %d", branch, leaf)
	}
	for what, change := range map[string]func(b []byte){
		"a branch is its own child":   func(b []byte) { native.PutUint64(b[branch+16+8:], uint64(branch/4096)) },
		"a child is there twice":      func(b []byte) { copy(b[branch+16+8:branch+16+16], b[branch+32+8:]) },
		"a child behind the file":     func(b []byte) { native.PutUint64(b[branch+16+8:], 1<<40) },
		"a leaf that calls itself so": func(b []byte) { native.PutUint16(b[leaf+8:], kindBranch) },
		"a leaf of an unknown kind":   func(b []byte) { native.PutUint16(b[leaf+8:], 0x82) },
		"another page in its place":   func(b []byte) { copy(b[leaf:leaf+4096], b[branch:]) },
		"more elements than room":     func(b []byte) { native.PutUint16(b[leaf+10:], 60_000) },
		"a value beyond the page":     func(b []byte) { native.PutUint32(b[leaf+16+12:], 1<<30) },
		"a key below the one before":  func(b []byte) { b[leaf+2*16+int(native.Uint32(b[leaf+2*16+4:]))] = '!' },
		"a branch to another key":     func(b []byte) { b[branch+2*16+int(native.Uint32(b[branch+2*16:]))+3]++ },
		"a branch to a key before":    func(b []byte) { b[branch+2*16+int(native.Uint32(b[branch+2*16:]))+3]-- },
	} {
		b := bytes.Clone(whole)
		change(b)
		if err := ReadRows(bytes.NewReader(b), func([]byte) Row { return ignoreRow }); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: rows are read, and %v", what, err)
		}
		if err := CheckStructure(bytes.NewReader(b)); !errors.Is(err, ErrCorrupt) && !strings.Contains(what, "key") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// TestReadRows compares with what bbolt reads: values larger than a page and than the window, a bucket inside a row, and one left out.
func TestReadRows(t *testing.T) {
	db, err := bbolt.Open(filepath.Join(t.TempDir(), "db"), 0o600, &bbolt.Options{PageSize: 4096, NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var want, got []string
	err = db.Update(func(tx *bbolt.Tx) error {
		for name, rows := range map[string]int{"large": 20_000, "left out": 10, "small": 2} {
			b, err := tx.CreateBucket([]byte(name))
			if err != nil {
				return err
			}
			for i := range rows {
				size := i % 200
				if i%5000 == 0 {
					size = i * 100
				}
				if err := b.Put(fmt.Appendf(nil, "%s %05d", name, i), bytes.Repeat([]byte{byte(i)}, size)); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	list := func(to *[]string) Row {
		return func(key, value []byte) error {
			*to = append(*to, string(key)+string(value))
			return nil
		}
	}
	err = db.View(func(tx *bbolt.Tx) error {
		return errors.Join(tx.Bucket([]byte("large")).ForEach(list(&want)), tx.Bucket([]byte("small")).ForEach(list(&want)))
	})
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(db.Path())
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	err = ReadRows(file, func(bucket []byte) Row {
		if string(bucket) == "left out" {
			return nil
		}
		return list(&got)
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%d rows, %v; bbolt reads %d", len(got), err, len(want))
	}
}

// endless is a file of any length that begins with head and continues with zeros.
type endless struct {
	head []byte
	size int64
}

func (f endless) ReadAt(p []byte, at int64) (int, error) {
	if at+int64(len(p)) > f.size {
		return 0, io.EOF
	}
	clear(p)
	copy(p, f.head[min(at, int64(len(f.head))):])
	return len(p), nil
}

// A huge page count is corruption in a small file, and valid in a file of that size.
func TestPageCountIsBoundedByTheFile(t *testing.T) {
	const pages = 2 * trustedPages
	var head bytes.Buffer
	if err := NewWriter(&head).WriteHeader(pages, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := plausibleMeta(endless{head.Bytes(), pages * WriterPageSize}); err != nil {
		t.Errorf("a complete file: %v", err)
	}
	if _, err := plausibleMeta(endless{head.Bytes(), pages*WriterPageSize - 1}); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a short file: %v", err)
	}
}
