package mvcc

import (
	"slices"
	"strings"
	"unsafe"
)

// names are the names of a node, in order, in one piece of memory: the garbage collector has nothing to look for there.
type names struct {
	text []byte   // one name behind the other
	ends []uint32 // where each ends
}

func (s *names) len() int { return len(s.ends) }

// at returns a name. It is part of the text, and lasts until that changes.
func (s *names) at(i int) string {
	start := uint32(0)
	if i > 0 {
		start = s.ends[i-1]
	}
	return alias(s.text[start:s.ends[i]])
}

// search returns the position of the first name that is not below key, and whether it is key.
func (s *names) search(key string) (int, bool) {
	low, high := 0, len(s.ends)
	for low < high {
		middle := int(uint(low+high) / 2)
		switch c := strings.Compare(s.at(middle), key); {
		case c < 0:
			low = middle + 1
		case c > 0:
			high = middle
		default:
			return middle, true
		}
	}
	return low, false
}

// insert adds a name. There must be room for it, and the memory must be nobody else's.
func (s *names) insert(i int, name string) {
	start := 0
	if i > 0 {
		start = int(s.ends[i-1])
	}
	was := len(s.text)
	s.text = s.text[:was+len(name)]
	copy(s.text[start+len(name):], s.text[start:was])
	copy(s.text[start:], name)
	s.ends = slices.Insert(s.ends, i, uint32(start))
	for ; i < len(s.ends); i++ {
		s.ends[i] += uint32(len(name))
	}
}

// remove takes count names out, from a position on. The memory must be nobody else's.
func (s *names) remove(i, count int) {
	end := s.ends[i+count-1]
	size := end - s.ends[i] + uint32(len(s.at(i)))
	s.text = append(s.text[:end-size], s.text[end:]...)
	s.ends = slices.Delete(s.ends, i, i+count)
	for ; i < len(s.ends); i++ {
		s.ends[i] -= size
	}
}

// part returns a copy of the names from one position up to another, with room for so many bytes and names in all.
func (s *names) part(from, to, bytes, most int) names {
	start, end := uint32(0), uint32(0)
	if from > 0 {
		start = s.ends[from-1]
	}
	if to > 0 {
		end = s.ends[to-1]
	}
	p := names{text: append(make([]byte, 0, bytes), s.text[start:end]...), ends: append(make([]uint32, 0, most), s.ends[from:to]...)}
	for i := range p.ends {
		p.ends[i] -= start
	}
	return p
}

// above returns the shortest text that is above a and not above b.
func above(a, b string) string {
	n := 0
	for n < len(a) && a[n] == b[n] {
		n++
	}
	return b[:n+1]
}

// alias gives the bytes of b as a string without copying, for use while b does not change.
func alias(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
