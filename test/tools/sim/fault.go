package sim

import "math/rand/v2"

// fault is one kind of fault. A new kind is a type in a file of its own, and a line in newFaults. Each run has its own values, so
// a kind can keep its options and its state in its fields. It counts what it does in Counts.Faults.
type fault interface {
	// draw takes its options from the seed, after all of Options. Those of most kinds are there, because the order in which they
	// are drawn is part of what a seed means.
	draw(rng *rand.Rand, o *Options)
	// plan lets it strike in the first phase, mostly with world.every.
	plan(w *world)
	// calm ends what it does to a node, when the first phase is over.
	calm(n *node)
	// mend repairs what it did to a node, when all nodes heal and before they start.
	mend(n *node)
	// trial lets it strike alone, when the cluster is healthy again. The cluster must cope with it in bounded time.
	trial(w *world)
	// floors say how often many seeds must meet it.
	floors() []floor
}

// noFault does nothing. Kinds embed it and have only the methods that they need.
type noFault struct{}

func (noFault) draw(*rand.Rand, *Options) {}
func (noFault) plan(*world)               {}
func (noFault) calm(*node)                {}
func (noFault) mend(*node)                {}
func (noFault) trial(*world)              {}
func (noFault) floors() []floor           { return nil }

// newFaults returns one of each kind. All methods are called in this order, which is part of what a seed means: new kinds go
// to the end.
func newFaults() []fault {
	return []fault{
		&partitions{},
		&clogs{},
		&crashes{},
		&pauses{},
		&stalls{},
		&clockSteps{},
		&fullDisks{},
		&hangs{},
		&rots{},
		&lies{},
		&overloads{},
		&brokenTransfers{},
		&twists{},
		&diskErrors{},
		&blackouts{},
		&impostors{},
		&memberChanges{},
		&changeTroubles{},
		&userChanges{},
		&origins{},
		&falseAlarms{},
		&newVoters{},
		&slowApplies{},
		&backpressure{},
		&flushIntervals{},
		&compressions{},
		&logLimits{},
		&defragmentations{},
		&slowness{},
		&outages{},
		&transfers{},
		&longSyncs{},
		&selectiveLosses{},
		&randomPriorities{},
		&gradualHeals{},
		&stagedFailovers{},
		&stepFaults{},
		&lateApplies{},
		&writeBursts{},
		&leaseReuses{},
	}
}

// faultFloor is a floor for one of the counters in Counts.Faults.
func faultFloor(row int, name string, want int) floor {
	return floor{row, name, want, func(c *Counts) int { return c.Faults[name] }}
}
