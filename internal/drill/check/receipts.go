package check

import (
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// Loss sums up the acknowledged writes that the store lacks.
type Loss struct {
	Writes   int
	From, To time.Duration // when the first and the last of them were acknowledged
	// FromStart says that no earlier write of the drill has survived, so the loss may reach back to before the drill.
	FromStart bool
}

// lose records a lost write.
func (c *checker) lose(op *history.Op, events []history.Event, why string) {
	if c.loss.Writes == 0 {
		c.loss.From, c.loss.FromStart = op.End, op == c.firstWrite()
	}
	c.loss.Writes++
	c.loss.To = op.End
	c.broken(NoLostWrite, []*history.Op{op}, events, "%s, but %s", answered(op), why)
}

func (c *checker) firstWrite() *history.Op {
	for i := range c.h.Ops {
		if changes(&c.h.Ops[i]) {
			return &c.h.Ops[i]
		}
	}
	return nil
}

// hasReceipt reports whether the receipts decide what became of an acknowledged write.
func (c *checker) hasReceipt(op *history.Op) bool { return c.h.Receipts != nil && op.Receipt != 0 }

// receipts finds the lost writes without the store's history. A receipt proves the write that it names, and counts the others. If it counts
// too few, the later ones are taken as lost, because a store that goes back in time keeps the earlier ones.
func (c *checker) receipts() {
	counted := map[int]int{}
	for i := range c.h.Ops {
		op := &c.h.Ops[i]
		receipt := c.h.Receipts[op.Receipt]
		if !changes(op) || !c.hasReceipt(op) || op.ID == receipt.Last {
			continue
		}
		counted[op.Receipt]++
		if counted[op.Receipt] >= receipt.Writes {
			c.lose(op, nil, "the store lacks the receipt that the same transaction wrote")
			c.rolledBack = true
		}
	}
}

// notInHistory records an acknowledged write that the store's history lacks. After a rollback only the receipts count, because a history
// from watchers then mixes the revisions from before and after it.
func (c *checker) notInHistory(op *history.Op, events []history.Event, why string) {
	if !c.rolledBack {
		c.lose(op, events, why)
	}
}
