package mvcc

// Every page of a paginated list counts the rest of the range, at the revision of the first page. That count is the number of live
// keys, corrected for the keys that were created or deleted since. Each node of the index knows the newest such revision below it,
// so the correction skips all other subtrees.

// estimatedLeaves is the number of changed leaves after which the cost of a count is extrapolated.
const estimatedLeaves = 32

// shape is the revision at which a live key was created, or at which a dead key was deleted.
func (it *item) shape() int64 {
	if it.newest.tombstone() {
		return it.newest.main
	}
	return it.created
}

// count returns the number of keys in a span that have a pair at a revision.
func (r *reader) count(s span, rev int64) (count int, err error) {
	count = r.index.countLive(s)
	if rev >= r.shape {
		return count, nil
	}
	correct := func(run leafRun, _ int) bool {
		for i := run.from; i < run.to; i++ {
			it := run.leaf.item(i)
			if it.shape() <= rev {
				continue
			}
			if !it.newest.tombstone() {
				count--
			}
			if _, existed := r.index.at(it, rev); existed {
				count++
			}
		}
		err = r.pacer.did(run.len(), 0)
		return err == nil
	}
	if r.index.live.interval(s).reshapedSince(rev, correct); err == nil {
		r.index.dead.interval(s).reshapedSince(rev, correct)
	}
	return count, err
}

// countCost estimates how many index entries count visits.
func (r *reader) countCost(s span, rev int64) (keys int) {
	if rev >= r.shape {
		return 0
	}
	for _, v := range [...]interval{r.index.live.interval(s), r.index.dead.interval(s)} {
		leaves, visited := 0, 0
		v.reshapedSince(rev, func(run leafRun, first int) bool {
			visited += run.len()
			if leaves++; leaves == estimatedLeaves {
				visited = visited * v.len() / (first + run.to - v.from)
			}
			return leaves < estimatedLeaves
		})
		keys += visited
	}
	return keys
}

// reshapedSince calls f, until it returns false, for the parts of the interval in which a key may have been created or deleted after
// a revision. first is the rank of the first key of the run's leaf.
func (v interval) reshapedSince(rev int64, f func(run leafRun, first int) bool) {
	if v.len() > 0 {
		v.reshapedBelow(v.root, 0, rev, f)
	}
}

func (v *interval) reshapedBelow(n *node, first int, rev int64, f func(leafRun, int) bool) bool {
	if n.shape <= rev || first >= v.to || first+n.count <= v.from {
		return true
	}
	if n.leaf() {
		return f(leafRun{n, max(v.from-first, 0), min(v.to-first, n.count)}, first)
	}
	for _, child := range n.children {
		if !v.reshapedBelow(child, first, rev, f) {
			return false
		}
		first += child.count
	}
	return true
}
