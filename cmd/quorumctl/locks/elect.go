package locks

import (
	"context"

	"github.com/spf13/cobra"

	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const electHelp = `Campaign in a leader election, or observe one.

With a proposal, the command waits until it is elected, prints its key and proposal, and remains the leader until it
is interrupted. With -l, it prints the key and proposal of the current leader and of every later leader.

Leadership is tied to a lease with a TTL of 60 seconds, which the command keeps alive. If no server can be reached
for that long, the next candidate becomes the leader.`

func newElect(run *program.Run) *cobra.Command {
	var listen bool
	cmd := &cobra.Command{
		Use:   "elect [options] <election-name> [proposal]",
		Short: "Campaign in a leader election, or observe one",
		Long:  electHelp,
		Example: `  quorumctl elect scheduler host-17
  quorumctl elect -l scheduler`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVarP(&listen, "listen", "l", false, "observe the election instead of campaigning")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		const example = "for example: quorumctl elect scheduler host-17; to observe: quorumctl elect -l scheduler"
		switch {
		case len(args) != 1 && len(args) != 2:
			return exit.Errorf(exit.BadArgs, "elect takes one election name argument and an optional proposal argument").Hint(example)
		case len(args) == 1 && !listen:
			return exit.Errorf(exit.BadArgs, "no proposal argument but -l not set").Hint(example)
		case len(args) == 2 && listen:
			return exit.Errorf(exit.BadArgs, "proposal given but -l is set").Hint(example)
		}
		printer, s, err := connection.Open(run, cmd, output.NewKV)
		if err != nil {
			return err
		}
		defer s.Close()
		stop := run.UntilSignal()
		defer stop.Release()
		claim, err := claim(stop.Ctx, s, defaultTTL)
		if err != nil {
			return err
		}
		defer release(s, claim)
		election := concurrency.NewElection(claim, args[0])
		if listen {
			return observe(run, election, printer, stop)
		}
		return campaign(run, s, election, args[1], printer, stop, claim.Done())
	}
	return cmd
}

// observe prints leaders until the user has enough.
func observe(run *program.Run, election *concurrency.Election, printer output.KV, stop *program.StopSignal) error {
	for leader := range election.Observe(stop.Ctx) {
		if err := printer.Get(leader); err != nil {
			return err
		}
		if err := run.Stdout.Flush(); err != nil {
			return err
		}
	}
	if stop.Ctx.Err() == nil {
		return exit.Errorf(exit.Failure, "elect: observer lost").
			Hint("the watch on the election ended; check the cluster with `quorumctl endpoint health`")
	}
	return nil
}

// campaign waits to be elected and leads until the user has enough.
func campaign(run *program.Run, s *connection.Session, election *concurrency.Election, proposal string, printer output.KV,
	stop *program.StopSignal, lost <-chan struct{}) error {
	if err := await(s, stop, func(ctx context.Context) error { return election.Campaign(ctx, proposal) }); err != nil {
		return s.Explain(err)
	}
	const expired = "elect: session expired"
	if err := printKey(stop.Ctx, run, s, election.Key(), printer, expired); err != nil {
		return err // the end of the lease is the end of the leadership
	}
	select {
	case <-stop.Ctx.Done():
	case <-lost:
		return exit.Errorf(exit.Failure, expired).Hint("leadership was lost because its lease could not be renewed")
	}
	ctx, cancel := s.Context()
	defer cancel()
	if err := election.Resign(ctx); err != nil {
		return s.Explain(err).Hint("the next candidate becomes the leader within 60s")
	}
	return nil
}
