package mvcc

import "slices"

// Most puts overwrite one key of a leaf that a view has, too. A copy of all its histories would be the largest allocation of such a put. So
// the new leaf shares them with the old one, and lists what differs. Only when that list is full are they copied.

// maxAmendments costs a leaf 224 bytes, and saves four of five copies of 1,500.
const maxAmendments = 4

// amendment is a history that counts in place of a shared one.
type amendment struct {
	at int
	it item
}

// item returns the history at a position of a leaf.
func (n *node) item(i int) *item {
	for j := len(n.amendments) - 1; j >= 0; j-- {
		if a := &n.amendments[j]; a.at == i {
			return &a.it
		}
	}
	return &n.items[i]
}

// amend replaces a history of a leaf that may be changed.
func (n *node) amend(i int, it item) {
	if !n.shared || len(n.amendments) == maxAmendments {
		n.unshare(0)
		n.items[i] = it
		return
	}
	// Older leaves have the start of this list and never look behind it. Only the newest one appends.
	n.amendments = append(slices.Grow(n.amendments, maxAmendments-len(n.amendments)), amendment{i, it})
}

// unshare gives a node that may be changed its own histories. If it has to copy them, the copy has room for so many.
func (n *node) unshare(room int) {
	if !n.shared {
		return
	}
	items := make([]item, max(len(n.items), room))
	copy(items, n.items) // right behind make, so that the compiler does not clear what is copied
	for _, a := range n.amendments {
		items[a.at] = a.it
	}
	n.items, n.amendments, n.shared = items[:len(n.items)], nil, false
}
