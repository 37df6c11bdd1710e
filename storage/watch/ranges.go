package watch

// group is all watchers of one range.
type group struct {
	keyRange
	// node is the group's place in the interval tree; nil for a range of one key.
	node *interval[*group]
	// idle are the watchers that have been given everything.
	idle queue
	// last is the revision of the newest view in which the range was found changed.
	last     int64
	watchers int32
	slot     int32 // in ranges.all
	// taken says that the group is out of the interval tree, between take and putBack.
	taken bool
}

// ranges finds the groups that a key concerns.
type ranges struct {
	keys  map[string]*group
	spans map[keyRange]*group
	tree  intervals[*group] // of spans
	all   []*group
}

func newRanges() ranges {
	return ranges{keys: map[string]*group{}, spans: map[keyRange]*group{}}
}

// at returns the group of a range, which it creates on first use.
func (r *ranges) at(k keyRange) *group {
	g := r.keys[k.key]
	if k.end != "" {
		g = r.spans[k]
	}
	if g != nil {
		return g
	}
	g = &group{keyRange: k, slot: int32(len(r.all))}
	r.all = append(r.all, g)
	if k.end == "" {
		r.keys[k.key] = g
	} else {
		r.spans[k] = g
		g.node = &interval[*group]{keyRange: k, value: g}
		r.tree.insert(g.node)
	}
	return g
}

// remove forgets a group without watchers.
func (r *ranges) remove(g *group) {
	r.all[len(r.all)-1].slot = g.slot
	r.all = swapRemove(r.all, int(g.slot))
	if g.node == nil {
		delete(r.keys, g.key)
		return
	}
	delete(r.spans, g.keyRange)
	if !g.taken {
		r.tree.remove(g.node)
	}
	g.taken = false
}

// take removes from the interval tree one group that contains the key, and returns it or nil. The following
// keys then do not find the group again, so overlapping ranges cost one lookup each, however many keys change in them.
func (r *ranges) take(key []byte) (found *group) {
	r.tree.visit(key, func(g *group) bool {
		found = g
		return false
	})
	if found != nil {
		r.tree.remove(found.node)
		found.taken = true
	}
	return found
}

// putBack undoes take. It does nothing for any other group.
func (r *ranges) putBack(g *group) {
	if g.taken {
		g.taken = false
		r.tree.insert(g.node)
	}
}
