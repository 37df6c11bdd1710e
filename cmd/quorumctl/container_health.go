package main

import (
	"github.com/spf13/cobra"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// newContainerHealth is the health check of the container image. Unlike `endpoint health`, it needs no user.
func newContainerHealth(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:     "container-health",
		Short:   "Exit with 0 if the gRPC health service reports SERVING",
		Example: "  quorumctl container-health",
		Hidden:  true,
		Args:    program.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, s, err := connection.OpenToRead(run, cmd, output.NewEndpoints, true)
			if err != nil {
				return err
			}
			defer s.Close()
			ctx, cancel := s.Context()
			defer cancel()
			r, err := healthpb.NewHealthClient(s.ActiveConnection()).Check(ctx, &healthpb.HealthCheckRequest{})
			if err != nil {
				return s.Explain(err)
			}
			if r.Status != healthpb.HealthCheckResponse_SERVING {
				return exit.Errorf(exit.Failure, "the member cannot serve").Hint("`quorumctl doctor` names the cause")
			}
			return nil
		},
	}
}
