package kubeload

import (
	"math/rand/v2"
	"slices"
	"time"
)

// change is a put or a delete of one object.
type change struct {
	name
	remove bool
}

// The writes in the life of a pod. It is created, bound and updated four times at intervals of about a second. Later it is marked for
// deletion, and deleted about a second after that.
const (
	startWrites  = 6
	markWrite    = startWrites
	deleteWrite  = startWrites + 1
	podWrites    = startWrites + 2
	eventsPerPod = 3
)

// podWarmUp is the time after which pods are in all stages of their lives.
const podWarmUp = podWrites * time.Second

// schedule decides which object changes when. The changes of each kind are a Poisson process.
type schedule struct {
	profile Profile
	rng     *rand.Rand
	now     time.Duration
	rates   [Large]float64 // per second
	counts  [Large]int     // changes so far

	running     []int // IDs of pods that have started
	terminating []int // IDs of pods that are marked for deletion, oldest first
}

func newSchedule(p Profile) *schedule {
	s := &schedule{profile: p, rng: rand.New(rand.NewPCG(2, 2))}
	s.rates = [Large]float64{
		Lease: float64(p.Nodes) / 10, Node: float64(p.Nodes) / 300,
		Pod: float64(p.PodsPerSecond * podWrites), Event: float64(p.PodsPerSecond * eventsPerPod),
	}
	for id := range p.Pods {
		s.running = append(s.running, id)
	}
	return s
}

// initial yields the changes that create the objects of the profile.
func (s *schedule) initial(yield func(change) bool) {
	p := s.profile
	// Each large object is followed by an update of a random earlier one, so that history and live values are interleaved in the store.
	for id, written := 0, int64(0); written < p.LargeBytes; id++ {
		created, updated := name{Large, id}, name{Large, s.rng.IntN(id + 1)}
		if !yield(change{name: created}) || !yield(change{name: updated}) {
			return
		}
		written += int64(created.size() + updated.size())
	}
	for kind, count := range [Large]int{Lease: p.Nodes, Node: p.Nodes, Pod: p.Pods, Event: p.Events} {
		for id := range count {
			if !yield(change{name: name{Kind(kind), id}}) {
				return
			}
		}
	}
}

// writesPerSecond is the rate of all changes together.
func (s *schedule) writesPerSecond() (sum float64) {
	for _, rate := range s.rates {
		sum += rate
	}
	return sum
}

// next advances s.now to the next change and returns it. The profile must have nodes or replace pods.
func (s *schedule) next() change {
	total := s.writesPerSecond()
	for {
		s.now += time.Duration(s.rng.ExpFloat64() / total * float64(time.Second))
		kind, draw := Lease, s.rng.Float64()*total
		for kind < Event && draw >= s.rates[kind] {
			draw -= s.rates[kind]
			kind++
		}
		n := s.counts[kind]
		s.counts[kind]++
		switch kind {
		case Lease, Node:
			return change{name: name{kind, n % s.profile.Nodes}}
		case Event:
			return change{name: name{Event, s.profile.Events + n}}
		}
		if c, ok := s.podChange(n/podWrites, n%podWrites); ok {
			return c
		}
	}
}

// podChange returns one of the writes of a round, in which one pod passes each stage of its life. During podWarmUp some stages are empty.
func (s *schedule) podChange(round, stage int) (c change, ok bool) {
	c.kind = Pod
	lag := s.profile.PodsPerSecond // rounds between two writes of one pod
	switch stage {
	case markWrite:
		if len(s.running) <= s.profile.Pods {
			return c, false
		}
		i, last := s.rng.IntN(len(s.running)), len(s.running)-1
		c.id, s.running[i] = s.running[i], s.running[last]
		s.running, s.terminating = s.running[:last], append(s.terminating, c.id)
	case deleteWrite:
		if len(s.terminating) <= lag {
			return c, false
		}
		c.id, c.remove = s.terminating[0], true
		s.terminating = slices.Delete(s.terminating, 0, 1)
	default:
		if round < stage*lag {
			return c, false
		}
		c.id = s.profile.Pods + round - stage*lag
		if stage == startWrites-1 {
			s.running = append(s.running, c.id)
		}
	}
	return c, true
}
