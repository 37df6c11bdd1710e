package drill

import (
	"context"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// Scenario is one kind of drill.
type Scenario struct {
	Name  string
	Title string // a few words
	Short string // one line
	// Does, Proves and NotProved are sentences for people.
	Does, Proves, NotProved string
	Marks                   []string // pass marks in words, besides that no promise is broken
	// NeedsProcesses says that members must be killed or stopped: only a cluster of our own can be.
	NeedsProcesses bool
	// HeavyClients says that the rounds run heavy clients. They need Options.Connector, and must not run inside a member.
	HeavyClients bool
	// AllEndpoints says that the rounds measure a client that has the endpoints of all members. It needs Options.Connector.
	AllEndpoints bool
	// Observes says that the drill injects nothing. Hold is then the default duration.
	Observes bool
	// Zones says that the members need zones, which determine the default number of rounds. Rounds is then an estimate.
	Zones  bool
	Rounds int           // by default; 0: one for each member
	Hold   time.Duration // how long the fault lasts in a round, by default and at most

	// maxGap is the write gap that aborts the drill on a running cluster during a fault. 0 means defaultMaxGap.
	maxGap time.Duration
	// partitions says that the targets stay reachable for clients, so that the report can compare both sides.
	partitions bool
	// setup is about how long a round prepares its fault.
	setup time.Duration
	// strike does what the scenario does, once, and heals it again.
	strike func(context.Context, *round) error
	// targets chooses the members for an Injector. It is nil if the scenario accepts none.
	targets func(r *round, leader int) []int
	// premises have to be proven in each round. With an Injector, the drill waits for those in injected, and then also needs those in lasting.
	premises, injected, lasting []premise
	// localRounds are added to the default number of rounds on a temporary cluster.
	localRounds int
	// marks holds what was measured against the pass marks.
	marks func(*measured) []report.Mark
}

// Options are what the user chooses. A zero field means the scenario's default.
type Options struct {
	Rounds  int
	Clients int
	// Duration is that of the load in all, about: faults are shortened to fit, and the load goes on when rounds are over
	// sooner.
	Duration time.Duration
	Seed     uint64 // of the load; 0: drawn
	// Command repeats the drill, Version is that of the tool: for the report.
	Command, Version string
	// Keys is the size of heavy clients, see package heavy. Connector opens their connections.
	Keys      int
	Connector Connector
	// CommandTimeout extends the timeout of the requests with which the drill checks the cluster before a fault.
	CommandTimeout time.Duration

	Injector Injector        // replaces the built-in faults of an injectable scenario
	Finish   <-chan struct{} // closing it ends an observation
	Recovery time.Duration   // how long members may take to recover from an external fault
	Quota    int64           // of an etcd that does not report its own
	Election time.Duration   // the election timeout of members that do not report their own
	MaxGap   time.Duration   // the write gap that aborts the drill
	Rate     int             // the most requests per second, with external faults

	Memory int      // the bytes that the history and its checks may take; a longer drill sends fewer requests per second
	Notes  []string // for the report
	// Hurry is closed if the user gives up the report of an interrupted drill, which then only removes its faults and keys.
	Hurry <-chan struct{}
}

// Scenarios are all there are, in the order in which they are listed.
func Scenarios() []Scenario {
	return []Scenario{
		failover, handover, splitBrain, rollingRestart, diskStall, diskFull, pause, minorityDown, majorityDown, zoneOutage,
		replaceMember, slowNetwork, flappingLink, grayFailure, noisyNeighbor, observe,
	}
}

// Find returns the scenario of that name.
func Find(name string) (Scenario, bool) {
	for _, s := range Scenarios() {
		if s.Name == name {
			return s, true
		}
	}
	return Scenario{}, false
}
