package availability

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// A script is the part of a scenario that depends on the cluster's size or state, or on the duration of the fault. Its faults last until
// system.end, or until it returns if that is later.
type script func(*system)

// inject begins a fault that has no strength.
func (s *system) inject(fault *testbed.Fault, members ...int) (end func()) {
	return s.Begin(testbed.Step{Fault: fault, On: testbed.Only(members...)})
}

// restart stops members with a fault, and starts them again at once.
func (s *system) restart(fault *testbed.Fault, members ...int) {
	end := s.inject(fault, members...)
	end()
}

func rollingRestart(s *system) {
	for i := range s.Members {
		s.restart(testbed.Terminate, i)
		s.awaitServing()
		time.Sleep(time.Second)
	}
}

func restartAll(s *system) { s.restart(testbed.Kill, testbed.All.Among(len(s.Members))...) }

// newAddress kills the leader and starts it at another address. Its DNS name follows after a third of the fault.
func newAddress(s *system) {
	s.Begin(testbed.Step{Fault: testbed.NewAddress, Strength: int(time.Until(s.end).Milliseconds() / 3), On: testbed.Only(leader)})
}

// killQuorum leaves the largest minority running, without the leader.
func killQuorum(s *system) { s.inject(testbed.Kill, testbed.All.Among(len(s.Members)/2+1)...) }

func cutObserverLink(s *system) {
	if len(s.Members) > observer {
		s.cutLeaderFrom(observer)
	}
}

func (s *system) cutLeaderFrom(member int) {
	s.Begin(testbed.Step{Fault: testbed.CutLink, On: testbed.Only(leader), To: testbed.Only(member)})
}

// starWithStaleHub lets the hub's Raft log fall behind for a quarter of the fault, and then forms a star without the leader.
func starWithStaleHub(s *system) {
	reconnect := s.inject(testbed.Partition, follower)
	time.Sleep(time.Until(s.end) / 4)
	s.inject(testbed.Star, follower)
	s.cutLeaderFrom(follower)
	reconnect()
}

// restartBesideLowDisk fills the volume of the follower with the lowest ID, which wins a tie between successors, and restarts the leader.
func restartBesideLowDisk(s *system) {
	const freeMiB = 24 // below QuorumKV's threshold of two ballasts, and more than the load writes
	successor := slices.MinFunc(s.Members[follower:], func(a, b *testbed.Member) int { return cmp.Compare(a.ID, b.ID) })
	s.Begin(testbed.Step{Fault: testbed.LowDisk, Strength: freeMiB, On: testbed.Only(slices.Index(s.Members, successor))})
	time.Sleep(time.Until(s.end) / 5)
	s.restart(testbed.Terminate, leader)
}
