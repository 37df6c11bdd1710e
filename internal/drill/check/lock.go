package check

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// lock checks that a holder writes only until the next holder has the lock. Tokens order the holders, because the mutex is granted in the
// order of create revisions. The check uses real time as well as revisions, since two sides of a split brain count revisions separately.
func (c *checker) lock() {
	var acquired, accepted []*history.Op
	rejected := 0
	for i := range c.h.Transactions {
		switch op := &c.h.Transactions[i]; {
		case op.Outcome != history.OK:
		case op.Kind == history.Lock:
			acquired = append(acquired, op)
		case op.Kind == history.Fenced && op.Applied:
			accepted = append(accepted, op)
		case op.Kind == history.Fenced:
			rejected++
		}
	}
	holders := newHolders(acquired)
	for i := 1; i < len(holders.byToken); i++ {
		if a, b := holders.byToken[i-1], holders.byToken[i]; a.Expected == b.Expected && a.Client != b.Client {
			c.broken(OneLockHolder, []*history.Op{b, a}, nil, "%s and %s acquired the lock with the same token", request(a), request(b))
		}
	}
	writers := map[int64]bool{}
	for _, write := range accepted {
		writers[write.Expected] = true
		if next := holders.superseding(write); next != nil {
			c.broken(OneLockHolder, []*history.Op{write, next}, nil, "%s was accepted at revision %d, but %s had succeeded at revision %d",
				request(write), write.Revision, request(next), next.Revision)
		} else if replaced, _ := strconv.ParseInt(write.Found, 10, 64); replaced > write.Expected {
			c.broken(OneLockHolder, []*history.Op{write}, nil, "%s replaced the write of a later holder, whose token is %d", request(write), replaced)
		}
	}
	c.look(OneLockHolder, max(0, len(writers)-1), "%s fenced writes of %s holders; %s of former holders were rejected",
		display.Whole(len(accepted)), display.Whole(len(writers)), display.Whole(rejected))
}

// holders are the acquisitions of the lock. Of those from position i on, earliest[i] ended first and lowest[i] has the lowest revision.
type holders struct{ byToken, earliest, lowest []*history.Op }

func newHolders(acquired []*history.Op) holders {
	slices.SortStableFunc(acquired, func(a, b *history.Op) int { return cmp.Compare(a.Expected, b.Expected) })
	h := holders{acquired, slices.Clone(acquired), slices.Clone(acquired)}
	for i := len(acquired) - 2; i >= 0; i-- {
		if h.earliest[i+1].End < h.earliest[i].End {
			h.earliest[i] = h.earliest[i+1]
		}
		if h.lowest[i+1].Revision < h.lowest[i].Revision {
			h.lowest[i] = h.lowest[i+1]
		}
	}
	return h
}

// superseding returns the acquisition of a later holder that precedes a fenced write, or nil.
func (h holders) superseding(write *history.Op) *history.Op {
	i, _ := slices.BinarySearchFunc(h.byToken, write.Expected+1, func(op *history.Op, token int64) int { return cmp.Compare(op.Expected, token) })
	switch {
	case i == len(h.byToken):
		return nil
	case h.earliest[i].End < write.Begin:
		return h.earliest[i]
	case h.lowest[i].Revision < write.Revision:
		return h.lowest[i]
	}
	return nil
}
