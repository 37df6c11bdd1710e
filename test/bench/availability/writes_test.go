package availability

import (
	"context"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// writeThrough returns a script that adds writes through one member for the duration of the fault.
func writeThrough(role, bytesPerSecond int) script {
	return func(s *system) {
		defer s.addWrites(role, bytesPerSecond)()
		time.Sleep(time.Until(s.end))
	}
}

// addWrites overwrites a key through one member at a fixed rate. These writes are not part of the history, and may fail with the fault.
func (s *system) addWrites(role, bytesPerSecond int) (stop func()) {
	const putsPerSecond = 10
	client := s.Members[role].Client()
	ctx, stop := context.WithCancel(s.t.Context())
	s.background.Go(func() {
		for next := time.Now(); testbed.Sleep(ctx, time.Until(next)) == nil; next = next.Add(time.Second / putsPerSecond) {
			s.background.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, requestDeadline)
				defer cancel()
				client.Put(ctx, "extra", randomValue(bytesPerSecond/putsPerSecond))
			})
		}
	})
	return stop
}
