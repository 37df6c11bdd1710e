package testbed

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// A Fault is one thing that can happen to a member.
type Fault struct {
	Name    string
	Affects Part

	// Strengths are the values that suites draw, on both sides of QuorumKV's thresholds. A plan can have any other.
	Strengths []int
	Unit      string

	Traits Trait

	inject   injector
	controls resource
	layout   Layout // the earliest that serves the fault
}

// An injector applies a step's fault to one member. It returns the function that ends the fault, or nil if there is nothing to end.
type injector func(m *Member, step Step) (end func())

// A Part is what a fault affects.
type Part int

const (
	Process  Part = iota
	OneLink       // to each of the step's peers
	AllLinks      // of the member
	Disk
)

// A Trait is a property by which suites choose their faults.
type Trait int

const (
	// Outage means that a cluster cannot serve while every member has the fault.
	Outage Trait = 1 << iota
	// Steady means that the effect does not change over time, and that the member keeps responding to clients.
	Steady
	// Disables means that the member can take no part in writes, while its links to clients work.
	Disables
	// Hangs means that the process cannot exit while the fault lasts.
	Hangs
	// OneMember means that the fault makes no sense for several members at once.
	OneMember
	// Latent means that the member works until it next uses a file or opens a connection. Only a suite that asks for this trait draws the fault,
	// because the others expect a fault to have one effect, and every member to survive it.
	Latent
)

// A resource is a part of a member that only one fault can control at a time.
type resource int

const (
	process resource = 1 << iota
	syncs
	volume
)

// Is reports whether the fault has all the given traits.
func (f *Fault) Is(traits Trait) bool { return f.Traits&traits == traits }

func (f *Fault) String() string { return f.Name }

// excludes reports whether one member cannot have both faults at the same time.
func (f *Fault) excludes(other *Fault) bool {
	blocks := func(a, b *Fault) bool { return a.Is(Hangs) && b.controls&process != 0 }
	return f.controls&other.controls != 0 || blocks(f, other) || blocks(other, f)
}

// Named returns the fault with a name.
func Named(name string) (*Fault, error) {
	i := slices.IndexFunc(faults, func(f *Fault) bool { return f.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("unknown fault %q: want one of %v", name, faults)
	}
	return faults[i], nil
}

// Drawn returns the faults that suites may draw and that have all the given traits. With parts, it returns only the faults of those.
func Drawn(traits Trait, parts ...Part) []*Fault {
	return slices.DeleteFunc(slices.Clone(faults), func(f *Fault) bool {
		otherPart := len(parts) > 0 && !slices.Contains(parts, f.Affects)
		unwanted := f.Is(Latent) && traits&Latent == 0
		return unwanted || !f.Is(traits) || otherPart
	})
}

// Draw returns a lasting step with one of the fault's strengths.
func (f *Fault) Draw(rng *rand.Rand, on Set) Step {
	step := Step{Fault: f, On: on}
	if len(f.Strengths) > 0 {
		step.Strength = Pick(rng, f.Strengths...)
	}
	return step
}

// Pick returns one of the values at random.
func Pick[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }
