package powercut

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

func TestMain(m *testing.M) {
	hosts.Isolate()
	os.Exit(m.Run())
}

func TestOnlyFlushedWritesSurvive(t *testing.T) {
	block, err := unix.Mmap(-1, 0, blockSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE) // aligned for O_DIRECT
	testkit.Must(t, err)
	defer unix.Munmap(block)
	block[0] = 1
	for _, fileSystem := range FileSystems {
		t.Run(fileSystem, func(t *testing.T) {
			dir := t.TempDir()
			disk := New(t, dir, fileSystem)
			for _, c := range []struct {
				name              string
				flags             int
				ignores, survives bool
			}{
				{name: "buffered"},
				{name: "direct", flags: unix.O_DIRECT},
				{name: "ignored", flags: unix.O_DSYNC, ignores: true},
				{name: "synced", flags: unix.O_DSYNC, survives: true},
			} {
				path := filepath.Join(dir, c.name)
				testkit.Must(t, os.WriteFile(path, zeros[:], 0o600))
				disk.Sync()
				if c.ignores {
					disk.IgnoreFlushes()
				}
				f, err := os.OpenFile(path, os.O_WRONLY|c.flags, 0)
				testkit.Must(t, err)
				_, err = f.Write(block)
				testkit.Must(t, errors.Join(err, f.Close()))
				disk.Cut()
				got, err := os.ReadFile(path)
				testkit.Must(t, err)
				if survived := bytes.Equal(got, block); survived != c.survives {
					t.Errorf("%s write: survived = %v, want %v", c.name, survived, c.survives)
				}
			}
		})
	}
}

func TestCachedWritesAreTorn(t *testing.T) {
	for content, wantTornBlocks := range map[string]bool{"QKVe": true, "meta": false} {
		const blocks = 64
		r := Recording{initial: Image{}, Requests: []Request{{Data: bytes.Repeat([]byte(content), blocks*blockSize/len(content))}}}
		whole, image := 0, r.Cut(time.Now(), 0.5, testkit.Rand(t))
		for _, block := range image {
			if bytes.IndexByte(block, 0) < 0 {
				whole++
			}
		}
		if len(image) == 0 || whole == blocks || (whole < len(image)) != wantTornBlocks {
			t.Errorf("%s: %d of %d blocks are whole, and %d are torn", content, whole, blocks, len(image)-whole)
		}
	}
}
