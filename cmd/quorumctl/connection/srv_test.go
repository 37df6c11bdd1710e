package connection

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"go.etcd.io/etcd/client/pkg/v3/srv"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

func TestWhichSRVRecordsAreUsed(t *testing.T) {
	const inside, outside, plain = "https://a.kv.test.:2379", "https://a.other.test.:2379", "http://a.kv.test.:2379"
	t.Cleanup(func() { lookupSRV = srv.GetClient })
	lookupSRV = func(_, _, _ string) (*srv.SRVClients, error) {
		return &srv.SRVClients{Endpoints: []string{inside, outside, plain}}, nil
	}
	for flags, want := range map[string][]string{
		"":                                 {inside, outside, plain},
		"--user=root:x":                    {inside},
		"--auth-jwt-token=x":               {inside},
		"--insecure-discovery=false":       {inside},
		"--cacert=ca.crt":                  {inside, outside},
		"--user=r:x --insecure-discovery":  {inside, outside, plain},
		"--user=r:x -d elsewhere.test":     nil,
		"--endpoints=b:1":                  nil,
		"--endpoints=b:1 --discovery-srv=": {"b:1"},
	} {
		run := program.New(nil, io.Discard, io.Discard, nil, "")
		root := run.NewRoot()
		var got Settings
		root.RunE = func(cmd *cobra.Command, _ []string) (err error) {
			got, err = newSettings(run, cmd)
			return err
		}
		code := run.Execute(root, strings.Fields("-d kv.test "+flags))
		if strings.Join(got.Spec.Endpoints, " ") != strings.Join(want, " ") || (code != 0) != (want == nil) {
			t.Errorf("%s: exit code %d and %v, want %v", flags, code, got.Spec.Endpoints, want)
		}
	}
}
