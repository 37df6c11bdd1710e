package buffer

import "testing"

func TestGrowKeepsTheContentAndReusesTheMemory(t *testing.T) {
	for _, n := range []int{0, 1, smallBytes, 4 * smallBytes} {
		b := Grow([]byte("kept"), n)
		if string(b) != "kept" || cap(b)-len(b) < n {
			t.Errorf("Grow by %d returned %q with capacity %d", n, b, cap(b))
		}
		if again := Grow(b, n); &again[0] != &b[0] {
			t.Errorf("Grow by %d replaced a buffer that was large enough", n)
		}
	}
}
