package availability

import (
	"math/rand/v2"
	"time"
)

// failover is the outcome of one of the repeated kills.
type failover struct {
	pause      time.Duration
	splitVotes uint64
}

// killRepeatedly kills each leader in turn, and restarts it once its successor serves. The number of kills determines its duration.
func killRepeatedly(s *system) {
	for range *kills {
		term := s.assignRoles()
		victim := s.members[leader]
		s.load.dense.Store(true)
		time.Sleep(200*time.Millisecond + rand.N(100*time.Millisecond)) // any phase of the heartbeat
		killed := time.Now()
		victim.Kill()
		resumed := s.load.awaitPut(anyMember)
		s.load.dense.Store(false)

		newTerm := s.leaders.await(term)
		f := failover{pause: s.load.snapshot().pause(killed, resumed), splitVotes: newTerm - term - 1}
		s.failovers = append(s.failovers, f)
		s.appendLog("kills.txt", "%s killed %s in term %d: pause %v, %d split votes\n", clock(killed), victim.Name, term, f.pause, f.splitVotes)

		s.start(victim)
		s.load.awaitPut(victim.id)         // otherwise the client's reconnect backoff could be part of the next pause
		time.Sleep(500 * time.Millisecond) // the members have reconnected to each other too
	}
	s.end = time.Now()
}
