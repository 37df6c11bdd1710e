package server

import "google.golang.org/protobuf/encoding/protowire"

// fragmentBytes returns the length of the first fragment of encoded events: all of them if they are smaller than limit, otherwise
// as many as stay below it together with the fragment flag. A fragment has at least one event, which may be larger.
func fragmentBytes(events []byte, limit int) int {
	if len(events) < limit {
		return len(events)
	}
	size := 0
	for size < len(events) {
		_, _, n := protowire.ConsumeField(events[size:])
		if size > 0 && size+n+fragmentFlagBytes >= limit {
			break
		}
		size += n
	}
	return size
}
