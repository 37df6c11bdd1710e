package server

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// limitAddressSpace lets the process map only that many more bytes until the test ends, as ulimit -v does. The test must not be parallel.
func limitAddressSpace(t *testing.T, more uint64) {
	t.Helper()
	var before syscall.Rlimit
	var pages uint64
	statm, err := os.ReadFile("/proc/self/statm")
	if err == nil {
		_, err = fmt.Sscan(string(statm), &pages)
	}
	if err == nil {
		err = syscall.Getrlimit(syscall.RLIMIT_AS, &before)
	}
	if err == nil {
		err = syscall.Setrlimit(syscall.RLIMIT_AS, &syscall.Rlimit{Cur: min(before.Cur, pages*uint64(os.Getpagesize())+more), Max: before.Max})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Setrlimit(syscall.RLIMIT_AS, &before) })
}

func TestLimitedAddressSpace(t *testing.T) {
	limitAddressSpace(t, 3<<30)
	for _, quota := range []int64{100_000_000, 1 << 30, 8 << 30} { // two mappings fit; only one does; none does
		t.Run(fmt.Sprint("quota ", quota), func(t *testing.T) {
			cfg := anyPort(t)
			cfg.QuotaBackendBytes = quota
			c := run(t, cfg).client(t)
			if _, err := c.Defragment(testContext(t), c.Endpoints()[0]); err != nil {
				t.Error(err)
			}
		})
	}
	t.Run("default options, as in a restore", func(t *testing.T) {
		system, err := env.NewOS(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer system.Close()
		db, err := backend.Create(system.Env().FS, "state", backend.Options{}, nil)
		if err == nil {
			err = db.Close()
		}
		if err != nil {
			t.Error(err)
		}
	})
}
