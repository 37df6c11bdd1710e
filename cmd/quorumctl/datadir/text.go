package datadir

import "fmt"

// Indexes names a range of indexes; an end that is 0 is not known.
func Indexes(first, last uint64) string {
	switch {
	case first == last:
		return fmt.Sprintf("index %d", first)
	case last == 0:
		return fmt.Sprintf("indexes from %d on", first)
	case first == 0:
		return fmt.Sprintf("indexes up to %d", last)
	}
	return fmt.Sprintf("indexes %d to %d", first, last)
}

// Compacted says where the history of the keys begins.
func Compacted(revision int64) string {
	if revision < 0 {
		return "never compacted"
	}
	return fmt.Sprintf("compacted at %d", revision)
}
