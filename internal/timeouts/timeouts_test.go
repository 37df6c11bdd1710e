package timeouts

import (
	"testing"
	"time"
)

func TestRelations(t *testing.T) {
	for _, election := range []time.Duration{time.Second, 2500 * time.Millisecond, 50 * time.Second} {
		request, bound := Request(election), WriteElections*election
		for relation, holds := range map[string]bool{
			"a client is redirected before its request times out":     BehindElections*election < request,
			"an election fits between a request timeout and L1's end": request+2*election <= bound,
			"two leaders can wait for link reports within L1's bound": 2*LinkUnits*Unit(election) < bound,
			"a report outlasts a lost ping":                           ReportUnits*Unit(election) > 2*PingInterval,
		} {
			if !holds {
				t.Errorf("with an election timeout of %v, it is false that %s", election, relation)
			}
		}
	}
}
