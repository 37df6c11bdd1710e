package env

import (
	"bytes"
	"errors"
	"os"
	"syscall"
	"testing"
)

// TestBlockSize: virtiofs likes pieces of 1 MiB and counts in blocks of 4 KiB.
func TestBlockSize(t *testing.T) {
	for _, c := range []struct {
		like, count int64
		want        uint64
	}{
		{4096, 4096, 4096},
		{1 << 20, 4096, 4096},
		{4096, 512, 512},
		{4096, 0, 4096}, // does not say
	} {
		if got := blockSize(&syscall.Statfs_t{Bsize: c.like, Frsize: c.count}); got != c.want {
			t.Errorf("size liked %d, counted %d: blocks of %d bytes, want %d", c.like, c.count, got, c.want)
		}
	}
}

func TestPunchHoleKeepsTheRestOfTheFile(t *testing.T) {
	const part = 64 << 10
	f, _ := newFS(t)
	want := bytes.Repeat([]byte{1}, 2*part)
	if err := errors.Join(f.MkdirAll("dir"), os.WriteFile(f.MapPath("dir/file"), want, fileMode)); err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(f.MapPath("dir/file"), os.O_RDWR, 0)
	if err == nil {
		err = errors.Join(PunchHole(file, part, part), file.Close())
	}
	if errors.Is(err, syscall.EOPNOTSUPP) {
		t.Skip(err)
	}
	clear(want[part:])
	if got, readErr := os.ReadFile(f.MapPath("dir/file")); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file has other content: %v, %v", err, readErr)
	}
}
