// Package diagnose has the commands that lead from a symptom to its cause.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package diagnose

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// Commands returns the commands of this package.
func Commands(run *program.Run) []*cobra.Command {
	return []*cobra.Command{newUsage(run), newDoctor(run)}
}

// newPrinter also accepts the format table, which is the same as simple.
func newPrinter(c output.Config) (output.Report, error) {
	if c.Format == "table" {
		c.Format = "simple"
	}
	printer, err := output.NewReport(c)
	if unsupported, ok := errors.AsType[*output.UnsupportedError](err); ok {
		unsupported.Allowed = append(unsupported.Allowed, "table")
	}
	return printer, err
}

// explain adds advice to the error of a call.
func explain(s *connection.Session, cmd *cobra.Command, err error) *exit.Error {
	if status.Code(err) == codes.Unimplemented {
		return exit.Errorf(exit.Failure, "the server does not support `quorumctl %s`", cmd.Name()).
			Hint("it is etcd or an older QuorumKV: pass an upgraded member to --endpoints, or see `quorumctl endpoint status --cluster -w table`")
	}
	if status.Code(err) == codes.DeadlineExceeded {
		return s.Explain(context.DeadlineExceeded).Hint("a large or busy store may need a longer --command-timeout")
	}
	return s.Explain(rpctypes.Error(err))
}
