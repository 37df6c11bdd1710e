package backend

import (
	"os"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// TestSmallerPagesThanTheMachine checks a file that is shorter than two of this machine's pages, as one from a machine with 4 KiB pages
// is on a machine with 64 KiB pages.
func TestSmallerPagesThanTheMachine(t *testing.T) {
	path := t.TempDir() + "/db"
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{PageSize: boltfile.MinPageSize})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Size() >= int64(boltfile.MetaPages*os.Getpagesize()) {
		t.Fatalf("the file is not small enough for this test: %v, %v", info, err)
	}
	if err := checkFile(path); err != nil {
		t.Error(err)
	}
}
