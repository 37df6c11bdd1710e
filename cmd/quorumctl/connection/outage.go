package connection

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/quorumkv/quorumkv/internal/judge"
)

const (
	// outageGrace is how long a client may be without a connection before that is reported.
	outageGrace = time.Second
	// outageRecheck is the interval between probes during an outage.
	outageRecheck = 10 * time.Second
)

// ReportOutages calls report with one reason per endpoint when the session cannot connect to any of them, and again when the reasons
// change. It returns when ctx ends. It is for streams without a deadline, which the client library retries silently and forever.
func (s *Session) ReportOutages(ctx context.Context, report func(reasons []string)) {
	conn := s.ActiveConnection()
	var reported []string
	wait := outageGrace
	for ctx.Err() == nil {
		state := conn.GetState()
		if state != connectivity.TransientFailure {
			reported, wait = nil, outageGrace
			conn.WaitForStateChange(ctx, state)
			continue
		}
		waiting, cancel := context.WithTimeout(ctx, wait)
		changed := conn.WaitForStateChange(waiting, state)
		cancel()
		if changed {
			continue
		}
		if reasons := s.reach().failures(ctx); len(reasons) > 0 && !slices.Equal(reasons, reported) && ctx.Err() == nil {
			report(reasons)
			reported = reasons
		}
		wait = outageRecheck
	}
}

// failures returns one line for each endpoint to which no connection can be made.
func (r reach) failures(ctx context.Context) (lines []string) {
	for _, endpoint := range r.endpoints {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		if err := r.probe(ctx, endpoint); err != nil {
			lines = append(lines, r.line(endpoint, err, judge.Silent))
		}
		cancel()
	}
	return lines
}
