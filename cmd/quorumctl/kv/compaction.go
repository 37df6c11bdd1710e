package kv

import (
	"strconv"

	"github.com/spf13/cobra"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

func newCompaction(run *program.Run) *cobra.Command {
	var physical bool
	cmd := &cobra.Command{
		Use:   "compaction [options] <revision>",
		Short: "Compact the key-value history up to a revision",
		Long: `Compact the key-value history: discard all values that were overwritten or deleted up to a revision.

Reads at older revisions fail afterwards. The current value of every key is kept.`,
		Example: `  quorumctl compaction 1042
  quorumctl compaction 1042 --physical --command-timeout 1m`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVar(&physical, "physical", false, "wait until the compacted revisions are removed from the server's database")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return exit.Errorf(exit.BadArgs, "compaction command needs 1 argument").
				Hint("for example: quorumctl compaction 1042; `quorumctl get KEY -w fields` shows the current revision")
		}
		revision, err := strconv.ParseInt(args[0], 10, 64)
		if err != nil {
			return exit.Errorf(exit.Failure, "%w", err).Hint("the revision is %q; allowed: a whole number", args[0])
		}
		printer, s, err := connection.Open(run, cmd, output.NewText)
		if err != nil {
			return err
		}
		defer s.Close()
		var opts []clientv3.CompactOption
		if physical {
			opts = append(opts, clientv3.WithCompactPhysical())
		}
		ctx, cancel := s.Context()
		defer cancel()
		if _, err := s.Compact(ctx, revision, opts...); err != nil {
			return s.ExplainWrite(err)
		}
		return printer.Compaction(revision)
	}
	return cmd
}
