package availability

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const catchUpLimit = time.Minute

// catchUp covers the time from the start of a follower until it serves linearizable reads, or until catchUpLimit.
type catchUp struct {
	took   time.Duration
	bytes  int64 // of the packets that its peers sent to it
	served bool
}

func (c catchUp) String() string {
	switch {
	case c.took == 0:
		return ""
	case !c.served:
		return fmt.Sprintf("%.1f MB, unfinished after %.0f s", float64(c.bytes)/1e6, c.took.Seconds())
	}
	return fmt.Sprintf("%.1f MB in %.1f s", float64(c.bytes)/1e6, c.took.Seconds())
}

// returnAfterOutage keeps a follower down for the duration of the fault, and then lets it catch up over a slow link.
func returnAfterOutage(s *system) {
	s.Shape(hosts.Link{BitsPerSecond: 10e6, Delay: 20 * time.Millisecond}, testbed.EveryLink)
	defer s.addWrites(leader, 20e3)()
	m := s.Members[follower]
	restart := s.inject(testbed.Kill, follower)
	time.Sleep(time.Until(s.end))

	var bytes atomic.Int64
	count := func(packet []byte) bool {
		bytes.Add(int64(len(packet)))
		return false
	}
	s.Shape(hosts.Link{Drop: count}, func(_, to int) bool { return to == follower })
	restart()
	for started := time.Now(); !s.catchUp.served && s.catchUp.took < catchUpLimit; time.Sleep(50 * time.Millisecond) {
		s.catchUp = catchUp{served: s.serves(m), took: time.Since(started), bytes: bytes.Load()}
	}
}
