package locks

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const electHelp = `Campaign in a leader election, or observe one.

With a proposal, the command waits until it is elected, prints its key and proposal, and remains the leader until it
is interrupted. With -l, it prints the key and proposal of the current leader and of every later leader.

Leadership is tied to a lease with a TTL of 60 seconds, which the command keeps alive. If no renewal succeeds for
48 seconds, the leader exits with 1, before the next candidate takes over. A waiting candidate warns and queues again.
With -l, the command also outlasts outages, but can miss a leader that came and went during one.`

// observePause is the time before an observer restarts its watch.
const observePause = time.Second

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
		if listen {
			return observe(stop.Ctx, run, s, args[0], printer)
		}
		var election *concurrency.Election
		claim, err := queue(stop.Ctx, run, s, defaultTTL, func(ctx context.Context, owner *concurrency.Session) error {
			election = concurrency.NewElection(owner, args[0])
			for { // a compaction leaves the key alone, so the candidate can keep its place
				if err := election.Campaign(ctx, args[1]); !errors.Is(err, rpctypes.ErrCompacted) {
					return err
				}
			}
		})
		if err != nil {
			return err
		}
		defer claim.release()
		return lead(run, s, election, printer, stop, claim.lost.Done())
	}
	return cmd
}

// observe prints leaders until ctx ends.
func observe(ctx context.Context, run *program.Run, s *connection.Session, name string, printer output.KV) error {
	claim, err := newClaim(ctx, s, defaultTTL)
	if err != nil {
		return s.Explain(err)
	}
	defer claim.release()
	defer s.WarnOfOutages(run, "the cluster")()
	ctx = clientv3.WithRequireLeader(ctx) // a partitioned member would stay silent
	election := concurrency.NewElection(claim.owner, name)
	var printed *mvccpb.KeyValue
	for {
		for leader := range election.Observe(ctx) {
			if proto.Equal(leader.Kvs[0], printed) {
				continue
			}
			printed = leader.Kvs[0]
			if err := cmp.Or(printer.Get(leader), run.Stdout.Flush()); err != nil {
				return err
			}
		}
		// Observe hides why it has ended, so a read decides whether to continue.
		err := connection.Retry(ctx, run, "reading the election", func() error {
			_, err := election.Leader(ctx)
			return err
		})
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && !errors.Is(err, concurrency.ErrElectionNoLeader):
			return s.Explain(err).Because("elect: observer lost").Hint("reading the election failed: %v", err)
		}
		run.Warnf("the watch on the election has ended, and restarts at the current leader")
		select {
		case <-time.After(observePause):
		case <-ctx.Done():
		}
	}
}

// lead keeps the leadership until a signal arrives.
func lead(run *program.Run, s *connection.Session, election *concurrency.Election, printer output.KV, stop *program.StopSignal,
	lost <-chan struct{}) error {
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
