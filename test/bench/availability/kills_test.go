package availability

import (
	"math/rand/v2"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// failover is the outcome of one of the repeated kills or freezes.
type failover struct {
	pause      time.Duration
	splitVotes uint64
}

func killRepeatedly(s *system) { s.failRepeatedly("killed", testbed.Kill) }

func freezeRepeatedly(s *system) { s.failRepeatedly("froze", testbed.Pause) }

// failRepeatedly makes each leader fail in turn, and repairs it once its successor serves. The number of kills determines its duration.
func (s *system) failRepeatedly(verb string, fault *testbed.Fault) {
	for range *kills {
		term := s.AssignRoles()
		victim := s.Members[leader]
		s.load.dense.Store(true)
		time.Sleep(200*time.Millisecond + rand.N(100*time.Millisecond)) // any phase of the heartbeat
		failed := time.Now()
		repair := s.inject(fault, leader)
		resumed := s.load.awaitPut(anyMember)
		s.load.dense.Store(false)

		newTerm := s.leaders.await(term)
		f := failover{pause: s.load.snapshot().pause(failed, resumed), splitVotes: newTerm - term - 1}
		s.failovers = append(s.failovers, f)
		s.AppendLog("kills.txt", "%s %s %s in term %d: pause %v, %d split votes\n", clock(failed), verb, victim.Name, term, f.pause, f.splitVotes)

		repair()
		s.load.awaitPut(victim.ID)         // otherwise the client's reconnect backoff could be part of the next pause
		time.Sleep(500 * time.Millisecond) // the members have reconnected to each other too
	}
	s.end = time.Now()
}
