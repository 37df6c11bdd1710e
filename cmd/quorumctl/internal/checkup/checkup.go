// Package checkup runs the survey of `status` and `doctor`, and explains why it has no result.
package checkup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/judge/survey"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
)

// Run returns a result that has a report. It fails only if no endpoint has reported. command is the name of the caller, for errors.
func Run(set connection.Settings, command string, request diagrpc.DiagnoseRequest) (judge.Result, error) {
	if len(set.Spec.Endpoints) == 0 {
		return judge.Result{}, connection.NoEndpoints()
	}
	result := set.DiscoveringSurveyor().Judge(context.Background(), set.Spec.Endpoints, survey.Questions{Report: &request})
	if result.Report != nil {
		return result, nil
	}
	failures := make([]*exit.Error, len(result.Witnesses))
	var probes sync.WaitGroup
	for i, w := range result.Witnesses {
		probes.Go(func() {
			explain := func(err error) *exit.Error { return set.ExplainWitness(w, err) }
			if w.ReportErr != nil {
				failures[i] = Explain(explain, command, w.ReportErr)
			} else {
				failures[i] = explain(cmp.Or(w.ConnectErr, w.StatusErr))
			}
		})
	}
	probes.Wait()
	return judge.Result{}, combine(result.Witnesses, failures)
}

// combine returns one error with the hints of all. A server's response says more than a timeout.
func combine(witnesses []judge.Witness, failures []*exit.Error) *exit.Error {
	responded := slices.IndexFunc(witnesses, func(w judge.Witness) bool { return w.Condition() != judge.Silent })
	first := failures[max(0, responded)]
	for _, next := range failures {
		if next != first {
			first.Hints = slices.Compact(append(first.Hints, next.Hints...))
		}
	}
	return first
}

// Explain adds advice to the error of a call to the diagnostics service. explain gives the advice that applies to any call.
func Explain(explain func(error) *exit.Error, command string, err error) *exit.Error {
	switch status.Code(err) {
	case codes.Unimplemented:
		return exit.Errorf(exit.Failure, "the server does not support `quorumctl %s`", command).
			Hint("it may be etcd: see `quorumctl endpoint status --cluster -w table`")
	case codes.DeadlineExceeded:
		return explain(context.DeadlineExceeded).Hint("a large or busy store may need a longer --command-timeout")
	}
	return explain(rpctypes.Error(err))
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
