package availability

import (
	"context"
	"slices"
	"time"
)

// withWrites adds writes through one member to a fault.
func withWrites(role, bytesPerSecond int, inject fault) fault {
	return func(s *system) {
		defer s.addWrites(role, bytesPerSecond)()
		inject(s)
		time.Sleep(time.Until(s.end))
	}
}

// addWrites overwrites a key through one member at a fixed rate. These writes are not part of the history, and may fail with the fault.
func (s *system) addWrites(role, bytesPerSecond int) (stop func()) {
	const putsPerSecond = 10
	client := s.cluster.Client(slices.Index(s.cluster.Nodes, s.members[role].Node))
	ctx, stop := context.WithCancel(s.t.Context())
	s.background.Go(func() {
		for next := time.Now(); sleep(ctx, time.Until(next)); next = next.Add(time.Second / putsPerSecond) {
			s.background.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, requestDeadline)
				defer cancel()
				client.Put(ctx, "extra", randomValue(bytesPerSecond/putsPerSecond))
			})
		}
	})
	return stop
}
