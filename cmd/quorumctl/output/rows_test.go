package output

import "testing"

func TestFreePercent(t *testing.T) {
	for _, c := range []struct {
		size, inUse int64
		want        string
	}{{0, 0, "0%"}, {100, 100, "0%"}, {100, 0, "100%"}, {24576, 16384, "34%"}, {3, 2, "34%"}, {1 << 40, 1 << 39, "50%"}} {
		if got := freePercent(c.size, c.inUse); got != c.want {
			t.Errorf("freePercent(%d, %d) = %s, want %s", c.size, c.inUse, got, c.want)
		}
	}
}
