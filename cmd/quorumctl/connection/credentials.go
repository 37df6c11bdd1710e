package connection

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/cli/trust"
)

// hasDrillToken reports whether a command takes a drill token, and has got one.
func hasDrillToken(run *program.Run, cmd *cobra.Command) bool {
	flag := cmd.Flags().Lookup("drills-token")
	return flag != nil && (flag.Value.String() != "" || run.Variable("DRILLS_TOKEN") != "")
}

// ForCluster returns the settings of a command with --cluster; see [trust.Rule.ForCluster].
func (s Settings) ForCluster() Settings {
	s.forCluster = true
	return s
}

// trusts reports whether a client of an endpoint may be opened. A client certificate is only shown in a TLS handshake.
func (s Settings) trusts(endpoint string) bool {
	secure, _ := loadTLS(s.Spec.Secure) // Open reports the error
	rule := trust.Rule{Given: s.Spec.Endpoints, Transport: secure.transport}
	if s.forCluster {
		rule = rule.ForCluster()
	}
	hasSecret := s.Spec.Auth != nil || s.drillToken
	showsCertificate := secure.transport(endpoint) != trust.PlainText && s.Spec.Secure != nil && s.Spec.Secure.Cert != ""
	return rule.Allows(endpoint) || !hasSecret && !showsCertificate
}

func (s security) transport(endpoint string) trust.Transport {
	switch config := (reach{tls: s}).tlsConfig(endpoint, ""); {
	case config == nil:
		return trust.PlainText
	case config.InsecureSkipVerify:
		return trust.UnverifiedTLS
	}
	return trust.VerifiedTLS
}

// ClientURLs returns the advertised URLs of a member that may get the credentials. If none may, it returns all, for [Settings.CheckTrust] to name.
func (s Settings) ClientURLs(m *pb.Member) []string {
	if trusted := slices.DeleteFunc(slices.Clone(m.GetClientURLs()), func(url string) bool { return !s.trusts(url) }); len(trusted) > 0 {
		return trusted
	}
	return m.GetClientURLs()
}

// CheckTrust refuses endpoints of which one must not get the credentials. [Settings.Open] does so too. A command that opens several
// clients calls CheckTrust first, so that it changes nothing, and its hint is complete.
func (s Settings) CheckTrust(endpoints []string) *exit.Error {
	i := slices.IndexFunc(endpoints, func(endpoint string) bool { return !s.trusts(endpoint) })
	if i < 0 {
		return nil
	}
	return exit.Errorf(exit.BadArgs, "credentials are not sent to %q, because it is not in --endpoints and has no verified TLS", endpoints[i]).
		Hint("list the members' addresses yourself; if you trust the network: --endpoints %s", shellword.Quote(strings.Join(endpoints, ",")))
}
