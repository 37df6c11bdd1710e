// Package buffer grows byte slices that can have many megabytes.
package buffer

import "slices"

// smallBytes is the size up to which clearing memory takes too little time to matter.
const smallBytes = 256 << 10

// Grow is [slices.Grow] for large buffers.
//
// slices.Grow clears the new memory in one step that cannot be preempted, and page faults can make that step last for hundreds of
// milliseconds. The garbage collection that the allocation has started waits for it, and so does every goroutine that allocates. make
// clears memory in preemptible chunks, and not at all if it comes from the kernel.
func Grow(b []byte, n int) []byte {
	size := len(b) + n
	if size <= max(cap(b), smallBytes) {
		return slices.Grow(b, n)
	}
	return append(make([]byte, 0, max(size, cap(b)+cap(b)/4)), b...)
}
