package gateway

import "github.com/quorumkv/quorumkv/server/internal/limits"

// What the structure of a request takes in memory, in addition to the copies of its text. A request is decoded twice: from JSON, and at the
// other end of the in-process connection. TestEstimateCoversDecoding checks these sizes.
const (
	objectBytes = 320     // the struct of a message
	valueBytes  = 96      // an element of a slice that grows, or the wrapper of a oneof
	levelBytes  = 4 << 10 // the stack frames for one level of nesting
)

// maxDepth is the nesting beyond which encoding/json rejects a text, before any message is built.
const maxDepth = 10_000

// estimate computes the memory that a request needs from its JSON text, which may arrive in pieces. The length alone does not tell: the three
// bytes "{}," become a struct of over a hundred. An invalid text is never decoded, so its estimate does not matter.
type estimate struct {
	length, objects, values int64
	depth, deepest          int64
	inString, escaped       bool
}

func (e *estimate) add(text []byte) {
	e.length += int64(len(text))
	for _, c := range text {
		switch {
		case e.escaped:
			e.escaped = false
		case c == '"':
			e.inString = !e.inString
		case e.inString:
			e.escaped = c == '\\'
		case c == '{':
			e.objects++
			e.depth++
			e.deepest = max(e.deepest, e.depth)
		case c == '}':
			e.depth--
		case c == ',':
			e.values++
		}
	}
}

func (e *estimate) bytes() int64 {
	return limits.InProcessCopies*e.length + objectBytes*e.objects + valueBytes*e.values + levelBytes*min(e.deepest, maxDepth)
}
