package cluster

import (
	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/wire/compressionrpc"
)

func newCompression(run *program.Run) *cobra.Command {
	return program.Group(&cobra.Command{
		Use:   "compression <subcommand>",
		Short: "Show or enable the compression of large values",
		Long: `Show or enable the compression of large values.

With compression, members write values of 1 KiB or more to disk, and send them to each other, in compressed form. Clients
see no difference. A new cluster enables compression by itself; a cluster created before 0.1.0 does not. Only a restore
from a snapshot disables it again; see docs/maintenance.md#compression.`,
		Example: `  quorumctl compression status
  quorumctl compression enable`,
	}, newCompressionStatus(run), newCompressionEnable(run))
}

func newCompressionStatus(run *program.Run) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "status",
		Short:             "Show whether compression is enabled",
		Long:              "Show whether compression is enabled in the cluster.",
		Example:           `  quorumctl compression status`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return runCompression(run, cmd, args, func(s *connection.Session) (bool, error) {
			ctx, cancel := s.Context()
			defer cancel()
			return compressionrpc.Status(ctx, s.ActiveConnection(), grpc.WaitForReady(true))
		})
	}
	return cmd
}

func newCompressionEnable(run *program.Run) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "enable",
		Short: "Enable compression permanently",
		Long: `Enable compression for the values that are written from now on. All members must be running a version that supports it.

Compression cannot be disabled again, and members can no longer be rolled back to a version without it. See
docs/upgrades.md#enable-compression.`,
		Example:           `  quorumctl compression enable`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return runCompression(run, cmd, args, func(s *connection.Session) (bool, error) {
			ctx, cancel := s.Context()
			defer cancel()
			return true, compressionrpc.Enable(ctx, s.ActiveConnection(), grpc.WaitForReady(true))
		})
	}
	return cmd
}

func runCompression(run *program.Run, cmd *cobra.Command, args []string, call func(*connection.Session) (enabled bool, err error)) error {
	if len(args) != 0 {
		return exit.Errorf(exit.BadArgs, "compression %s command accepts no arguments", cmd.Name()).
			Hint("the command applies to the whole cluster: %s compression %s", program.Invocation(cmd), cmd.Name())
	}
	printer, s, err := connection.Open(run, cmd, output.NewText)
	if err != nil {
		return err
	}
	defer s.Close()
	enabled, err := call(s)
	switch {
	case status.Code(err) == codes.Unimplemented:
		return exit.Errorf(exit.Failure, "the server does not support compression").
			Hint("it may be etcd: check --endpoints")
	case err != nil:
		return s.Explain(rpctypes.Error(err))
	}
	return printer.Compression(enabled)
}
