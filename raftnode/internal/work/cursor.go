package work

import (
	"time"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
)

// Cursor follows an index that has to reach a target. It tells stuck work from slow work, because any progress resets it.
type Cursor struct {
	Index uint64
	Moved steady.Time // when the index last changed, or had no work; 0 before the first Update
	Stuck bool
}

// Update records the index and its target. The Cursor is stuck if the index has stayed below the target, unchanged, for timeout.
func (c *Cursor) Update(now steady.Time, index, target uint64, timeout time.Duration) {
	if index != c.Index || index >= target || c.Moved == 0 {
		*c = Cursor{Index: index, Moved: now}
	}
	c.Stuck = now.Sub(c.Moved) >= timeout
}
