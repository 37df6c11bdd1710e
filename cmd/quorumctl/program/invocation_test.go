package program

import (
	"io"
	"testing"

	"github.com/spf13/cobra"
)

func TestSuggestedCommandsReachTheSameCluster(t *testing.T) {
	run := New(nil, io.Discard, io.Discard, []string{"ETCDCTL_CERT=from-environment.crt"}, "")
	var got string
	put := &cobra.Command{Use: "put", RunE: func(cmd *cobra.Command, _ []string) error {
		err := run.ApplyEnviron(cmd)
		got = Invocation(cmd) + " put" + OwnFlags(cmd)
		return err
	}}
	put.Flags().String("lease", "0", "")
	root := run.NewRoot()
	root.AddCommand(put)
	code := run.Execute(root, []string{"--endpoints=a:1,b:2", "put", "--lease", "7", "--cacert", "my ca.crt", "--user=root:secret", "-w", "json"})
	if want := "quorumctl '--cacert=my ca.crt' --endpoints=a:1 --endpoints=b:2 put --lease=7"; code != 0 || got != want {
		t.Errorf("exit code %d and\n%s\nwant\n%s", code, got, want)
	}
}
