package server

// fragmentEnd returns where the first fragment of the encoded events in [from, to) ends: at to if they are smaller than limit,
// otherwise after as many as stay below it together with the fragment flag. A fragment has at least one event, which may be larger.
func fragmentEnd(events *eventBuffer, from, to, limit int) int {
	if to-from < limit {
		return to
	}
	end := eventEnd(events, from)
	for end < to {
		next := eventEnd(events, end)
		if next-from+fragmentFlagBytes >= limit {
			break
		}
		end = next
	}
	return end
}

// eventEnd returns the end of the event at an offset: a tag of one byte, a varint, and as many bytes as that says.
func eventEnd(events *eventBuffer, offset int) int {
	for length, shift := 0, 0; ; shift += 7 {
		offset++
		c := events.at(offset)
		if length |= int(c&0x7f) << shift; c < 0x80 {
			return offset + 1 + length
		}
	}
}
