package availability

import (
	"flag"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const defaultKills = 20

// The package comment describes these flags as options of make.
var (
	scenarioList = flag.String("scenarios", faults, "names, patterns or groups of scenarios")
	eventList    = flag.String("events", "*", "names or patterns of the events of the comparison")
	repetitions  = flag.Int("repetitions", 2, "how often a cell of the comparison must be worse again before it fails")
	pairClients  = flag.Int("pairs", 24, "number of clients in the comparison that make pairs of calls")
	memberList   = flag.String("members", "3,5", "cluster sizes")
	systemList   = flag.String("systems", "quorumkv,etcd", "servers")
	parallelRows = flag.Uint("rows", 0, "rows that run at a time; 0: see rowsAtATime")
	duration     = flag.Duration("duration", 0, "duration of each fault, in place of the scenario's")
	kills        = flag.Uint("kills", defaultKills, "number of repeated kills or freezes")
	secure       = flag.Bool("secure", false, "use mTLS and authentication")
	keepAlive    = flag.Bool("keepalive", false, "set the client's gRPC keep-alive")
	publishing   = flag.Bool("publish", false, "write the results into the manual")
	logDir       = flag.String("logs", "", "directory for server logs and request traces")
)

// otherOptions returns the options of the make target that were given, and that affect the result of a row.
func otherOptions() (options string) {
	flag.Visit(func(f *flag.Flag) {
		if slices.Contains([]string{"systems", "duration", "kills", "secure", "keepalive"}, f.Name) {
			options += fmt.Sprintf(" %s=%s", strings.ToUpper(f.Name), f.Value)
		}
	})
	return options + testbed.CommitOption()
}

func selectPrograms(t *testing.T) (programs []cluster.Program) {
	for name := range strings.SplitSeq(*systemList, ",") {
		switch name {
		case "quorumkv":
			programs = append(programs, cluster.QuorumKV(t))
		case "etcd":
			programs = append(programs, cluster.Etcd(t))
		default:
			t.Fatalf("SYSTEMS has %q: want quorumkv or etcd", name)
		}
	}
	return programs
}

// rowsAtATime returns how many rows of a cluster size run at a time. Three rows of five members saturate two cores, which delays the
// requests of both systems even without a fault.
func rowsAtATime(members int) int {
	switch {
	case *parallelRows > 0:
		return int(*parallelRows)
	case members > 3:
		return 2
	}
	return 3
}

func selectRows(t *testing.T) (rows []*row) {
	patterns := strings.Split(*scenarioList, ",")
	for _, pattern := range patterns {
		if !slices.ContainsFunc(scenarios, func(sc scenario) bool { return sc.matches(pattern) }) {
			t.Fatalf("SCENARIOS has %q: want %s, %s, %s or some of %v", pattern, faults, stability, published, scenarios)
		}
	}
	for size := range strings.SplitSeq(*memberList, ",") {
		members, err := strconv.Atoi(size)
		if err != nil || members < 3 {
			t.Fatalf("MEMBERS has %q: want 3 or more", size)
		}
		for _, sc := range scenarios {
			if members >= sc.minMembers && (sc.setups == "" || members == 3) && slices.ContainsFunc(patterns, sc.matches) {
				rows = append(rows, &row{scenario: sc, members: members})
			}
		}
	}
	if len(rows) == 0 {
		t.Fatalf("the scenarios %s do not run with %s members", *scenarioList, *memberList)
	}
	return rows
}

// The groups of scenarios.
const faults, stability, published = "faults", "stability", "published"

func (sc scenario) matches(pattern string) bool {
	if pattern == faults || pattern == stability {
		return sc.stable == (pattern == stability)
	}
	if pattern == published {
		return sc.isPublished()
	}
	matched, _ := path.Match(pattern, sc.name) // a malformed pattern matches nothing
	return matched
}
