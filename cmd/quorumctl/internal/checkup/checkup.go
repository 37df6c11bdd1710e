// Package checkup has every endpoint check the cluster, and merges their reports. One member's report is not enough: a member that is cut
// off cannot tell whether the others serve, and a member of a separate cluster finds that cluster healthy.
package checkup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
)

const (
	// checkTime is added to --command-timeout for the check itself, which waits for hung members and may scan the key index.
	checkTime = 30 * time.Second
	// After the first report, the other endpoints get this much more time. It covers a check that waits for hung members.
	grace      = 4 * time.Second
	quickGrace = time.Second
	// shortGrace applies instead once all members that a report has reached have reported themselves.
	shortGrace = 300 * time.Millisecond
)

type response struct {
	endpoint string
	report   *diagrpc.Report
	failed   *exit.Error
}

// Run returns the merged report. It fails only if no endpoint has reported. command is the name of the caller, for errors.
func Run(set connection.Settings, command string, request diagrpc.DiagnoseRequest) (*diagrpc.Report, error) {
	endpoints := set.Spec.Endpoints
	if len(endpoints) == 0 {
		return nil, connection.NoEndpoints()
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	responses := make(chan response, len(endpoints))
	dialErrors := make([]dialError, len(endpoints))
	for i, endpoint := range endpoints {
		go func() {
			report, failed := ask(ctx, set, endpoint, command, &request, &dialErrors[i])
			responses <- response{endpoint, report, failed}
		}()
	}
	var reports []response
	var failed *exit.Error
	var late <-chan time.Time
collect:
	for range endpoints {
		select {
		case r := <-responses:
			if r.failed != nil {
				failed = combine(failed, r.failed)
				continue
			}
			reports = append(reports, r)
			late = time.After(graceAfter(reports, len(endpoints), request.Quick))
		case <-late:
			break collect
		}
	}
	if len(reports) == 0 {
		return nil, failed
	}
	report := merge(reports)
	for i, endpoint := range endpoints {
		dialErrors[i].addTo(report, endpoint)
	}
	noteUnchecked(report, endpoints, reports)
	return report, nil
}

// noteUnchecked names the endpoints without a report, unless a finding may explain them. Peers cannot tell that a client port is blocked,
// or that an endpoint belongs to another cluster.
func noteUnchecked(r *diagrpc.Report, endpoints []string, reports []response) {
	unchecked := slices.DeleteFunc(slices.Clone(endpoints), func(endpoint string) bool {
		return slices.ContainsFunc(reports, func(r response) bool { return r.endpoint == endpoint })
	})
	if len(unchecked) > 0 && len(r.Findings) == 0 {
		r.Status.Meaning += " No report arrived from " + display.List(unchecked) + "; see `quorumctl endpoint health`."
	}
}

func graceAfter(reports []response, endpoints int, quick bool) time.Duration {
	switch s := reports[len(reports)-1].report.Status; {
	case s.Leader != nil && len(s.Members) >= endpoints && len(reports) >= reachable(s):
		return shortGrace
	case quick:
		return quickGrace
	}
	return grace
}

// combine keeps the first error, with the hints of both.
func combine(first, next *exit.Error) *exit.Error {
	if first == nil {
		return next
	}
	first.Hints = slices.Compact(append(first.Hints, next.Hints...))
	return first
}

func ask(ctx context.Context, set connection.Settings, endpoint, command string, r *diagrpc.DiagnoseRequest,
	d *dialError) (*diagrpc.Report, *exit.Error) {
	s, failed := set.Inspecting().Open([]string{endpoint}, grpc.WithChainUnaryInterceptor(d.intercept))
	if failed != nil {
		return nil, failed
	}
	defer s.Close()
	// An unreachable endpoint fails after --command-timeout, as with other commands.
	reaching, cancel := context.WithTimeout(ctx, set.CommandTimeout)
	defer cancel()
	if _, err := pb.NewMaintenanceClient(s.ActiveConnection()).Status(reaching, &pb.StatusRequest{}, grpc.WaitForReady(true)); err != nil {
		return nil, s.Explain(rpctypes.Error(cmp.Or(reaching.Err(), err)))
	}
	checking, cancel := context.WithTimeout(ctx, set.CommandTimeout+checkTime)
	defer cancel()
	report, err := diagrpc.Diagnose(checking, s.ActiveConnection(), r, grpc.WaitForReady(true))
	if err != nil {
		return nil, Explain(s, command, err)
	}
	return report, nil
}

// Explain adds advice to the error of a call to the diagnostics service.
func Explain(s *connection.Session, command string, err error) *exit.Error {
	switch status.Code(err) {
	case codes.Unimplemented:
		return exit.Errorf(exit.Failure, "the server does not support `quorumctl %s`", command).
			Hint("it is etcd or an older QuorumKV: pass an upgraded member to --endpoints, or see `quorumctl endpoint status --cluster -w table`")
	case codes.DeadlineExceeded:
		return s.Explain(context.DeadlineExceeded).Hint("a large or busy store may need a longer --command-timeout")
	}
	return s.Explain(rpctypes.Error(err))
}

// NewPrinter also accepts the format table, which is the same as simple.
func NewPrinter(c output.Config) (output.Report, error) {
	if c.Format == "table" {
		c.Format = "simple"
	}
	printer, err := output.NewReport(c)
	if unsupported, ok := errors.AsType[*output.UnsupportedError](err); ok {
		unsupported.Allowed = append(unsupported.Allowed, "table")
	}
	return printer, err
}
