package backend

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestReleaseFreePages(t *testing.T) {
	const rows, rowBytes = 200, 20_000
	fsys, value := newFS(t), strings.Repeat("v", rowBytes)
	var all, some Batch
	for i := range rows {
		key := fmt.Appendf(nil, "%04d", i)
		if all.Put(Key, key, []byte(value)); i/10%2 == 0 {
			some.Delete(Key, key)
		}
	}
	d, err := Create(fsys, "state", Options{MapBytes: 64 << 20, NoSync: true}, &all)
	testkit.Must(t, err)
	pin, err := d.Pin()
	testkit.Must(t, err)
	testkit.Must(t, d.Commit(&some))
	want, holes := content(t, d), d.Holes()
	if err := d.ReleaseFreePages(); !errors.Is(err, ErrPagesInUse) || d.Holes() != holes {
		t.Errorf("with a reader of the previous commit: %v, and %d bytes were released", err, d.Holes()-holes)
	}
	pin.Close()
	testkit.Must(t, d.ReleaseFreePages())
	if free := d.Size() - d.InUse(); d.Holes() < free*9/10 || d.Holes() > free || free < rows*rowBytes/3 {
		t.Errorf("%d of %d free bytes were released", d.Holes(), free)
	}
	mustClose(t, d)
	d = mustOpen(t, fsys)
	defer mustClose(t, d)
	if content(t, d) != want {
		t.Error("the rows have changed")
	}
	holes = d.Holes()
	if testkit.Must(t, d.Commit(&all)); d.Holes() >= holes {
		t.Error("a commit does not reuse the released pages")
	}
}
