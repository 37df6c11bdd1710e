package watch

const (
	// keyWatcherBytes is the memory that a watcher of one key takes besides the key, with a group of its own.
	keyWatcherBytes = 320
	// rangeWatcherBytes is the same for a watcher of a range.
	rangeWatcherBytes = 448
	// smallStreamBytes is the memory up to which a stream may use the reserve: the last quarter of the limit.
	smallStreamBytes = 64 << 10
)

func (k keyRange) watcherBytes() int64 {
	if k.end == "" {
		return keyWatcherBytes + int64(len(k.key))
	}
	return rangeWatcherBytes + int64(len(k.key)+len(k.end))
}

// LimitMemory makes Create refuse a watcher with which all watchers of the hub would take more than limit bytes. A quarter of
// the limit is reserved for streams with few watchers, so that a stream that opens watchers without end does not lock them out.
func (s *Stream) LimitMemory(limit int64) { s.limit = limit }

func (s *Stream) fits(k keyRange) bool {
	limit, bytes := s.limit, k.watcherBytes()
	if s.bytes+bytes > smallStreamBytes {
		limit -= limit / 4
	}
	return s.limit == 0 || s.hub.bytes+bytes <= limit
}
