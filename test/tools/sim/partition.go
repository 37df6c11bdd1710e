package sim

import "math/rand/v2"

// partitions cut links between nodes, and connect them again after a while.
type partitions struct{ noFault }

func (partitions) draw(rng *rand.Rand, o *Options) { o.CutsRefuse = rng.IntN(2) == 0 }

func (partitions) floors() []floor {
	return []floor{
		{3, "partitions", 5_000, func(c *Counts) int { return c.Partitions }},
		{3, "peers that refused connections", 20_000, func(c *Counts) int { return c.Gone }},
	}
}

func (partitions) plan(w *world) {
	if len(w.nodes) == 1 && !w.opt.MemberChanges {
		return
	}
	w.every(w.opt.PartitionEvery, func() {
		if len(w.nodes) == 1 {
			return
		}
		w.count.Partitions++
		w.trace.event(w.queue.now, 0, "partition "+w.net.partition())
		w.whileFaulty(exponential(w.rng, w.opt.PartitionFor), func() {
			w.trace.event(w.queue.now, 0, "partition ends")
			if w.opt.HealLinkByLink {
				w.net.healLinkByLink(pick(w.rng, w.nodes))
			} else {
				w.net.heal()
			}
		})
	})
}

// partition cuts the cluster in one of the ways in which real ones get cut, and names it.
func (n *network) partition() string {
	nodes := len(n.w.nodes)
	order := make([]*node, nodes)
	for i, place := range n.rng.Perm(nodes) {
		order[i] = n.w.nodes[place]
	}
	kinds := []string{"groups", "leader", "node", "one-way", "ring", "bridge"}
	kind := kinds[n.rng.IntN(len(kinds))]
	up := func(a, b int) bool { return true } // whether a link stands, between places in order
	switch kind {
	case "groups", "one-way":
		size := 1 + n.rng.IntN(nodes-1)
		up = func(a, b int) bool { return (a < size) == (b < size) || (kind == "one-way" && a < size) }
	case "leader": // with less than a majority, where that is more than itself
		side := 1
		if nodes > 3 {
			side += n.rng.IntN((nodes - 1) / 2)
		}
		for i, nd := range order {
			if nd.raft != nil && nd.stat.Leader == nd.id {
				order[0], order[i] = order[i], order[0]
				break
			}
		}
		up = func(a, b int) bool { return (a < side) == (b < side) }
	case "node":
		up = func(a, b int) bool { return a != 0 && b != 0 }
	case "ring": // everybody hears two others only
		up = func(a, b int) bool { d := (a - b + nodes) % nodes; return d == 1 || d == nodes-1 }
	case "bridge": // one node hears both sides, which do not hear each other
		half := (nodes + 1) / 2
		up = func(a, b int) bool { return a == 0 || b == 0 || (a < half) == (b < half) }
	}
	for a, from := range order {
		for b, to := range order {
			if a != b && !up(a, b) {
				n.cut[link{from.id, to.id}] = true
			}
		}
	}
	if n.w.opt.CutsRefuse {
		for _, from := range n.w.nodes {
			for _, to := range n.w.nodes {
				if l := (link{from.id, to.id}); n.cut[l] {
					n.gone(l)
				}
			}
		}
	}
	return kind
}
