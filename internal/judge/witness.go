package judge

import (
	"errors"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// A Witness is what one address has responded. A question that was not asked leaves its fields empty.
type Witness struct {
	Endpoint string
	// Discovered is the name of the member that advertises the address. It is empty for an endpoint that the user gave.
	Discovered string

	// ConnectErr is why no client could be created, for example because the login failed. No question was asked then.
	ConnectErr error
	// DialError is why the connection fails, if gRPC has found out.
	DialError string

	// Status has only a header if the address was not trusted with credentials, and demands them.
	Status    *pb.StatusResponse
	StatusErr error
	Warnings  []string // which accompany the status
	// Refusal is the reason of a server that runs and does not serve yet.
	Refusal string

	Read *Read

	Alarms    *pb.AlarmResponse
	AlarmsErr error

	Report    *diagrpc.Report
	ReportErr error

	// Started is the start time of the responding process, or 0 if it is unknown.
	Started int64
	// Again is a second observation, which began after all first ones had ended. See [Disputed].
	Again *Witness
}

// Read is the result of a linearizable read. A denied read has no error, because the denial needs a quorum too.
type Read struct {
	Err  error
	Took time.Duration
}

// Responded reports whether the address has returned a status.
func (w Witness) Responded() bool { return w.Status != nil }

// identified reports whether the status can be compared with others.
func (w Witness) identified() bool { return w.Cluster() != 0 }

func (w Witness) reportsNoLeader() bool { return w.Report != nil && w.Report.Status.Leader == nil }

func (w Witness) completedRead() bool { return w.Read != nil && w.Read.Err == nil }

// Cluster returns the cluster ID, or 0.
func (w Witness) Cluster() uint64 { return w.Status.GetHeader().GetClusterId() }

// Member returns the member ID, or 0.
func (w Witness) Member() uint64 { return w.Status.GetHeader().GetMemberId() }

// memberID is [Witness.Member] in the form that reports use.
func (w Witness) memberID() string { return fmt.Sprintf("%x", w.Member()) }

// Self returns the row of the responding member in its own report.
func (w Witness) Self() uiapi.Member {
	if w.Report != nil {
		if i := slices.IndexFunc(w.Report.Status.Members, func(m uiapi.Member) bool { return m.ID == w.memberID() }); i >= 0 {
			return w.Report.Status.Members[i]
		}
	}
	return uiapi.Member{}
}

// Condition is what a single endpoint does for clients.
type Condition int

const (
	// Silent: nothing comes back.
	Silent Condition = iota
	// Refusing: a server runs there, and gives [Witness.Refusal].
	Refusing
	// Rebuilding: the member has lost its data, and fetches it from the others.
	Rebuilding
	// Leaderless: the member responds, and knows no leader.
	Leaderless
	// CatchingUp: it knows a leader, and is not ready after its start.
	CatchingUp
	// Stuck: it knows a leader, and completes no linearizable read.
	Stuck
	// Serving: it completes linearizable reads, or demands a login.
	Serving
)

// ErrNoResponse matches the error of a question that got no response, or whose member had no quorum.
var ErrNoResponse = errors.New("no response")

// Condition needs the status and the read.
func (w Witness) Condition() Condition {
	switch {
	case w.Refusal != "":
		return Refusing
	case w.ConnectErr != nil, errors.Is(w.StatusErr, ErrNoResponse):
		return Silent
	case apiext.IsRebuilding(w.Status.GetErrors()):
		return Rebuilding
	case w.Status != nil && w.Status.Leader == 0:
		return Leaderless
	case apiext.IsCatchingUp(w.Status.GetErrors()):
		return CatchingUp
	case w.Read == nil, errors.Is(w.Read.Err, ErrNoResponse):
		return Stuck
	}
	return Serving
}

func those(witnesses []Witness, keep func(Witness) bool) []Witness {
	return slices.DeleteFunc(slices.Clone(witnesses), func(w Witness) bool { return !keep(w) })
}
