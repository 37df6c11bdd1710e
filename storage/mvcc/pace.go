package mvcc

// A slice of work ends after paceKeys index entries or paceBytes of values, whichever comes first.
const (
	paceKeys  = 2048
	paceBytes = 256 << 10
)

// Paced returns a copy of the view whose ranges call pause after every slice of work, with the number of index entries visited
// and of bytes read or copied since the last call. Work adds up across ranges, so the copy is for one goroutine at a time. Less
// than a slice of work never calls pause. No bbolt transaction is open during the call, so pause may block. An error from pause
// ends the range, which returns that error.
func (v *View) Paced(pause func(keys, bytes int) error) *View {
	paced := *v
	paced.pacer = &pacer{pause: pause}
	return &paced
}

// pacer divides the work of a view into slices. A nil pacer never pauses.
type pacer struct {
	pause       func(keys, bytes int) error
	keys, bytes int
}

// did records work, and pauses if that completes a slice.
func (p *pacer) did(keys, bytes int) error {
	if p == nil {
		return nil
	}
	return p.record(keys, bytes)
}

func (p *pacer) record(keys, bytes int) error {
	p.keys += keys
	p.bytes += bytes
	if p.keys < paceKeys && p.bytes < paceBytes {
		return nil
	}
	keys, bytes = p.keys, p.bytes
	p.keys, p.bytes = 0, 0
	return p.pause(keys, bytes)
}
