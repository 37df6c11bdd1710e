// Package hugepages has large blocks of memory that are about to be filled come in few large pages. Page by page the system would be asked for
// each 4 KiB, which takes a good part of the time that it takes to fill them.
package hugepages

import "unsafe"

// size is that of a large page on the machines that matter. Elsewhere the advice is of no use, and does no harm.
const size = 2 << 20

// Make is make for a block of values without pointers. A small one comes as usual.
func Make[T any](length int) []T {
	s := make([]T, length)
	start := uintptr(unsafe.Pointer(unsafe.SliceData(s)))
	end := start + uintptr(length)*unsafe.Sizeof(*new(T))
	first, last := (start+size-1)/size*size, end/size*size
	if first < last {
		populate(unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(unsafe.SliceData(s)), first-start)), last-first))
	}
	return s
}
