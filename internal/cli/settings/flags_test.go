package settings

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"go.etcd.io/etcd/client/pkg/v3/srv"

	"github.com/quorumkv/quorumkv/server"
)

// loadArgs loads a configuration as the command line does.
func loadArgs(args, environ []string) (server.Config, []string, error) {
	return loadWith(args, environ, false, noDNS)
}

func noDNS(_, domain, _ string) (*srv.SRVClients, error) { panic("unexpected DNS query for " + domain) }

func loadWith(args, environ []string, namedEtcd bool, lookup lookupSRV) (server.Config, []string, error) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	AddFlags(flags)
	if err := flags.Parse(DoubleDash(flags, args)); err != nil {
		return server.Config{}, nil, err
	}
	return load(flags, environ, namedEtcd, lookup)
}

func TestOnlySupportedSettingsAreVisible(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	AddFlags(flags)
	for _, s := range settings {
		if flags.Lookup(s.name).Hidden {
			t.Errorf("--%s is hidden", s.name)
		}
	}
	for _, f := range foreignSettings {
		if !flags.Lookup(f.name).Hidden {
			t.Errorf("--%s is shown", f.name)
		}
	}
}

func TestDoubleDash(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	AddFlags(flags)
	for _, c := range []struct{ in, want string }{
		{"-name a -data-dir=b", "--name a --data-dir=b"},
		{"--name -name -enable-pprof -log-level debug", "--name -name --enable-pprof --log-level debug"},
		{"-quota-backend-bytes -1", "--quota-backend-bytes -1"},
		{"-h -unknown x", "-h -unknown x"},
		{"cluster -- -name", "cluster -- -name"},
		{"-name", "--name"},
	} {
		if got := strings.Join(DoubleDash(flags, strings.Fields(c.in)), " "); got != c.want {
			t.Errorf("%s: got %s, want %s", c.in, got, c.want)
		}
	}
}
