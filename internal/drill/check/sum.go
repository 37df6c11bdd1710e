package check

import (
	"strconv"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// sums checks every read of the accounts. Only a read that has seen a transfer is evidence.
func (c *checker) sums() {
	const want = history.Accounts * history.OpeningBalance
	transfers, audits := map[int64]*history.Op{}, 0
	for i := range c.h.Transactions {
		if op := &c.h.Transactions[i]; op.Kind == history.Transfer && op.Applied {
			transfers[op.Revision] = op
		}
	}
	for i := range c.h.Transactions {
		op := &c.h.Transactions[i]
		if op.Kind != history.Audit || op.Outcome != history.OK {
			continue
		}
		if op.ModRevision != 0 {
			audits++
		}
		if got := sumOf(op.Found); got != want {
			c.broken(ConstantSum, []*history.Op{op, transfers[op.ModRevision]}, nil,
				"%s returned the balances %s at revision %d, whose sum is %d and not %d", request(op), op.Found, op.Revision, got, want)
		}
	}
	c.look(ConstantSum, audits, "%s reads of all accounts, beside %s transfers", display.Whole(audits), display.Whole(len(transfers)))
}

func sumOf(balances string) (sum int) {
	for balance := range strings.FieldsSeq(balances) {
		n, _ := strconv.Atoi(balance) // a malformed balance spoils the sum
		sum += n
	}
	return sum
}
