package backend

import "testing"

func TestMappingFollowsExpectedSize(t *testing.T) {
	for name, c := range map[string]struct {
		expected int64
		want     Mapping
	}{
		"small":                         {1 << 10, 1 << 20},
		"large":                         {20 << 30, 40 << 30},
		"larger than the address space": {1<<47 - 1<<30, 1 << 20},
	} {
		o := options()
		o.ExpectedBytes = c.expected
		fsys := newFS(t)
		for _, open := range []func() (*DB, error){
			func() (*DB, error) { return Create(fsys, dir, o, nil) },
			func() (*DB, error) { return Open(fsys, dir, o) },
		} {
			d, err := open()
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if err := d.Commit(put(Key, "k", "v")); err != nil || d.mapping != c.want {
				t.Errorf("%s: mapped %d bytes, want %d; commit: %v", name, d.mapping, c.want, err)
			}
			mustClose(t, d)
		}
	}
}

// A file grows beyond its mapping. The next open maps twice its size.
func TestMappingFollowsFile(t *testing.T) {
	fsys := newFS(t)
	d := mustCreate(t, fsys, nil)
	for _, key := range []string{"a", "b"} {
		if err := d.Commit(put(Key, key, string(make([]byte, 1900<<10)))); err != nil {
			t.Fatal(err)
		}
	}
	mustClose(t, d)
	d = mustOpen(t, fsys)
	defer mustClose(t, d)
	if size := d.Size(); int64(d.mapping) < 2*size-1<<20 {
		t.Errorf("mapped %d bytes for a file of %d", d.mapping, size)
	}
}
