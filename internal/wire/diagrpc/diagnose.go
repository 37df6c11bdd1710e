package diagrpc

import (
	"context"
	"encoding/json"

	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// Diagnose has a member check the whole cluster. It needs no quorum, and changes nothing.
func Diagnose(ctx context.Context, conn grpc.ClientConnInterface, r *DiagnoseRequest, options ...grpc.CallOption) (*Report, error) {
	return invoke[Report](ctx, conn, DiagnoseMethod, r, options)
}

// DiagnoseRequest selects the optional parts of a [Report].
type DiagnoseRequest struct {
	Details bool `json:"details"`
	// Quick waits less than a second for a hung member, and leaves out what needs the root role.
	Quick bool `json:"quick,omitempty"`
}

// Report is the result of a check.
type Report struct {
	Findings []Finding `json:"findings"` // most urgent first
	// Restricted means that the caller lacks the root role. The findings then name no keys and no clients, and there are no details.
	Restricted bool                `json:"restricted"`
	Status     uiapi.ClusterStatus `json:"status"`
	// ElectionTimeout is the reporting member's, in milliseconds.
	ElectionTimeout int64 `json:"electionTimeout,omitempty"`
	// Details are for a bug report. They contain key names, but no values. Their format may change.
	Details json.RawMessage `json:"details,omitempty"`
}

// Finding is one problem.
type Finding struct {
	Severity Severity `json:"severity"`
	Rule     string   `json:"rule"`   // a stable name for the kind of problem
	Member   string   `json:"member"` // "" if the problem is not one member's
	Problem  string   `json:"problem"`
	Next     string   `json:"next"` // what to do
	Link     string   `json:"link"` // to the manual
}

// ManualURL is the prefix of every [Finding]'s link.
const ManualURL = "https://github.com/quorumkv/quorumkv/blob/main/docs/"

// Severity says how urgent a finding is.
type Severity string

const (
	Critical Severity = "critical" // requests fail, or will with one more failure
	Warning  Severity = "warning"
)
