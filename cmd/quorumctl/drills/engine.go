package drills

import (
	"context"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/internal/drill"
	drillcheck "github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	drillreport "github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/zones"
)

// Engine runs the drills for the commands. Tests have another one.
type Engine struct {
	Scenarios func() []drill.Scenario
	Run       func(context.Context, drill.Cluster, drill.Scenario, drill.Options, drill.Observer) (*drillreport.Report,
		*history.History, error)
	Judge func(*history.History) drillcheck.Result
	// StartLocal starts a cluster for the drill and waits until it is healthy. Reach finds the members of a running cluster.
	StartLocal func(context.Context, LocalMembers) (*Cluster, error)
	Reach      func(ctx context.Context, s connection.Settings, token string) (*Cluster, error)
}

// LocalMembers are the processes of a cluster that is started for a drill.
type LocalMembers struct {
	Count  int
	TLS    bool
	Layout zones.Layout
	Server string       // executable, "": find it
	Keep   bool         // their data
	say    func(string) // tells the user that a member has ended by itself
}

// Cluster is a cluster with what becomes of it after the drill.
type Cluster struct {
	drill.Cluster
	Connector drill.Connector
	Close     func() error // ends what was started, and closes all clients
	Data      string       // folder that Close leaves, or ""

	notes []string // for the report
}

// NewEngine returns the engine that injects real faults.
func NewEngine() Engine {
	return Engine{
		Scenarios: drill.Scenarios, Run: drill.Run, Judge: drillcheck.All,
		StartLocal: startLocalMembers, Reach: reachMembers,
	}
}
