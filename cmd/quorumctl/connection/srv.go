package connection

import (
	"strings"

	"github.com/spf13/cobra"

	"go.etcd.io/etcd/client/pkg/v3/srv"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/trust"
)

// lookupSRV is replaced by tests.
var lookupSRV = srv.GetClient

// discoverEndpoints returns the endpoints of --discovery-srv.
func discoverEndpoints(run *program.Run, cmd *cobra.Command) (found []string, err error) {
	g := &run.Flags
	if cmd.Flags().Changed("endpoints") {
		return nil, exit.Errorf(exit.BadArgs, "--endpoints and --discovery-srv are both set, as flags or environment variables").
			Hint("omit one of them; to use the endpoints, add --discovery-srv ''")
	}
	records, err := lookupSRV("etcd-client", g.DiscoverySRV, g.DiscoverySRVName)
	if err != nil {
		return nil, exit.Errorf(exit.Failure, "%w", err).
			Hint("--discovery-srv %q: no SRV records; specify the servers with --endpoints instead", g.DiscoverySRV)
	}
	if acceptsAnyRecord(run, cmd) {
		return records.Endpoints, nil
	}
	for _, endpoint := range records.Endpoints {
		if trust.IsVerifiableRecord(endpoint, g.DiscoverySRV, g.Cacert != "" || g.InsecureSkipVerify) {
			found = append(found, endpoint)
		}
	}
	if len(found) == 0 {
		return nil, exit.Errorf(exit.BadArgs, "--discovery-srv %q: no record can be verified: %q", g.DiscoverySRV, strings.Join(records.Endpoints, ",")).
			Hint("a record needs TLS, and either a host in that domain or --cacert").
			Hint("if you trust DNS and the network, add --insecure-discovery")
	}
	return found, nil
}

// acceptsAnyRecord follows --insecure-discovery if it is set. Its default applies only to a user without credentials or TLS settings.
func acceptsAnyRecord(run *program.Run, cmd *cobra.Command) bool {
	g := &run.Flags
	if cmd.Flags().Changed("insecure-discovery") {
		return g.InsecureDiscovery
	}
	hasCredentials := g.User != "" || g.Token != "" || hasDrillToken(run, cmd)
	wantsTLS := g.Cert != "" || g.Cacert != "" || !g.InsecureTransport
	return !hasCredentials && !wantsTLS
}
