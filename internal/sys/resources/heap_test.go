package resources

import (
	"runtime"
	"sync"
	"testing"
)

func TestAvailableCountsLiveMemoryAndNotGarbage(t *testing.T) {
	const size, slack = 64 << 20, 8 << 20
	runtime.GC()
	before := Available()

	var pool sync.Pool
	buffer := make([]byte, size)
	pool.Put(&buffer)
	runtime.GC()
	runtime.KeepAlive(buffer)
	if taken := before - Available(); taken < size-slack {
		t.Errorf("a live buffer of %d bytes reduced the available memory by %d", size, taken)
	}
	if got := AvailableFor(before - slack); got < before-slack {
		t.Errorf("%d bytes are available after the buffer was released, want about %d", got, before)
	}
	runtime.KeepAlive(&pool)
}
