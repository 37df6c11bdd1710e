package health

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/grpc"
	grpchealth "google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/quorumkv/quorumkv/server/internal/failover"
)

// Service is grpc.health.v1. It reports SERVING while the member has a leader and writes make progress.
type Service struct {
	gate   *failover.Gate
	server *grpchealth.Server
	names  []string
}

// NewService returns a service that the caller has to Register and then to Run.
func NewService(gate *failover.Gate) *Service {
	return &Service{gate: gate, server: grpchealth.NewServer()}
}

// Register adds the service to g, for the member as a whole (the name "") and for each service that g already has.
func (s *Service) Register(g *grpc.Server) {
	s.names = append(slices.Collect(maps.Keys(g.GetServiceInfo())), "")
	s.report(false)
	healthpb.RegisterHealthServer(g, s.server)
}

// Run follows the member's condition until ctx ends. From then on, the service reports NOT_SERVING.
func (s *Service) Run(ctx context.Context) {
	defer s.report(false)
	for reported := false; ; {
		observed, c := s.gate.Observed(), s.gate.Condition()
		if serving := c.SteadyLeader && c.Probe(failover.WriteProbe) == nil; serving != reported {
			s.report(serving)
			reported = serving
		}
		select {
		case <-observed:
		case <-ctx.Done():
			return
		}
	}
}

func (s *Service) report(serving bool) {
	status := healthpb.HealthCheckResponse_NOT_SERVING
	if serving {
		status = healthpb.HealthCheckResponse_SERVING
	}
	for _, name := range s.names {
		s.server.SetServingStatus(name, status)
	}
}
