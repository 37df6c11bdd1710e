package hugepages

import "testing"

func TestMake(t *testing.T) {
	for _, length := range []int{0, 1, size / 8, size/4 + 3, size + 1} {
		s := Make[uint64](length)
		if len(s) != length {
			t.Fatalf("%d values instead of %d", len(s), length)
		}
		for i := range s {
			if s[i] != 0 {
				t.Fatalf("value %d of %d is %d", i, length, s[i])
			}
			s[i] = uint64(i)
		}
		for i := range s {
			if s[i] != uint64(i) {
				t.Fatalf("value %d of %d has become %d", i, length, s[i])
			}
		}
	}
}
