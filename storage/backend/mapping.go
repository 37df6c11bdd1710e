package backend

import (
	"math"
	"os" //determinism:ok bbolt maps a real file and takes an *os.File
)

// Mapping is the size in bytes of the memory map with which a file was opened. It takes address space, not memory.
//
// A file may outgrow its mapping. bbolt then maps it again, 1 GiB larger each time. The commit that does so waits for all read
// transactions and pins, and new reads wait for that commit.
type Mapping int64

// Outgrown reports whether the next commits to a file of that size may have to remap it.
func (m Mapping) Outgrown(size int64) bool { return size+4*growBytes >= int64(m) }

// LeastMapBytes is a mapping for a process whose address space is limited.
const LeastMapBytes = 64 << 20

// maxMapping leaves address space for the heap and for a second state file where addresses have 32 bits.
const maxMapping = math.MaxInt / 4

func (o Options) minMapping() Mapping {
	if o.MapBytes > 0 {
		return Mapping(o.MapBytes)
	}
	return min(10<<30, maxMapping)
}

// mapping returns the preferred mapping for the file at path, which need not exist.
func (o Options) mapping(path string) Mapping {
	size := o.ExpectedBytes
	if info, err := os.Stat(path); err == nil {
		size = max(size, info.Size())
	}
	return max(o.minMapping(), Mapping(2*min(size, maxMapping/2)))
}

// Mapping returns the mapping of the pinned file. Any goroutine may call it.
func (p *Pin) Mapping() Mapping { return p.h.mapping }
