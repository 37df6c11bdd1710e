package buffer

import (
	"fmt"
	"os"
	"testing"
)

// allocated keeps a repeated test from reusing memory, which has to be cleared.
var allocated [][]byte

func TestGrowDoesNotTouchNewMemory(t *testing.T) {
	const size = 64 << 20
	least := size
	for range 2 { // the first buffer may begin in memory that other tests have used
		before := residentBytes(t)
		allocated = append(allocated, Grow(nil, size))
		least = min(least, residentBytes(t)-before)
	}
	if least > size/2 {
		t.Errorf("Grow has touched %d of %d bytes", least, size)
	}
}

func residentBytes(t *testing.T) int {
	var total, resident int
	statm, err := os.ReadFile("/proc/self/statm")
	if err == nil {
		_, err = fmt.Sscan(string(statm), &total, &resident)
	}
	if err != nil {
		t.Fatal(err)
	}
	return resident * os.Getpagesize()
}
