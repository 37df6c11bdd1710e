package kv

import (
	"context"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

func newLease(run *program.Run) *cobra.Command {
	return program.Group(&cobra.Command{
		Use:   "lease",
		Short: "Grant, renew, revoke and inspect leases",
		Long: `Grant, renew, revoke and inspect leases.

A lease has a time to live (TTL). When a lease expires or is revoked, the keys that are attached to it are deleted.`,
		Example: `  quorumctl lease grant 60`,
	}, newLeaseGrant(run), newLeaseRevoke(run), newLeaseTimeToLive(run), newLeaseList(run), newLeaseKeepAlive(run))
}

func newLeaseGrant(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:   "grant <ttl>",
		Short: "Create a lease with a TTL in seconds",
		Long: `Create a lease with a time to live (TTL) in seconds, and print its ID.

If the TTL is shorter than a leader election takes, the server raises it to its minimum.`,
		Example:               `  quorumctl lease grant 60`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return exit.Errorf(exit.BadArgs, "lease grant command needs TTL argument").Hint("for example: quorumctl lease grant 60")
			}
			ttl, err := strconv.ParseInt(args[0], 10, 64)
			if err != nil {
				return exit.Errorf(exit.BadArgs, "bad TTL (%w)", err).Hint("the TTL is %q; allowed: a whole number of seconds", args[0])
			}
			printer, s, err := connection.Open(run, cmd, output.NewLeases)
			if err != nil {
				return err
			}
			defer s.Close()
			ctx, cancel := s.Context()
			defer cancel()
			r, err := s.Grant(ctx, ttl)
			if err != nil {
				return s.ExplainWrite(err).Because("failed to grant lease (%w)", err)
			}
			return printer.Grant(r)
		},
	}
}

func newLeaseRevoke(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:                   "revoke <leaseID>",
		Short:                 "Revoke a lease and delete its keys",
		Long:                  "Revoke a lease and delete the keys that are attached to it.",
		Example:               `  quorumctl lease revoke 694d8f1c0a2b3c01`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := leaseArgument(args, "lease revoke command needs 1 argument")
			if err != nil {
				return err
			}
			printer, s, err := connection.Open(run, cmd, output.NewLeases)
			if err != nil {
				return err
			}
			defer s.Close()
			ctx, cancel := s.Context()
			defer cancel()
			r, err := s.Revoke(ctx, id)
			if err != nil {
				return s.ExplainWrite(err).Because("failed to revoke lease (%w)", err)
			}
			return printer.Revoke(id, r)
		},
	}
}

func newLeaseTimeToLive(run *program.Run) *cobra.Command {
	var keys bool
	cmd := &cobra.Command{
		Use:   "timetolive <leaseID> [options]",
		Short: "Show the remaining TTL of a lease",
		Long:  "Show the remaining time to live (TTL) of a lease. With --keys, also list the keys that are attached to it.",
		Example: `  quorumctl lease timetolive 694d8f1c0a2b3c01
  quorumctl lease timetolive 694d8f1c0a2b3c01 --keys`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVar(&keys, "keys", false, "also print the keys that are attached to the lease")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := leaseArgument(args, "lease timetolive command needs lease ID as argument")
		if err != nil {
			return err
		}
		printer, s, err := connection.Open(run, cmd, output.NewLeases)
		if err != nil {
			return err
		}
		defer s.Close()
		var opts []clientv3.LeaseOption
		if keys {
			opts = append(opts, clientv3.WithAttachedKeys())
		}
		ctx, cancel := s.Context()
		defer cancel()
		r, err := s.TimeToLive(ctx, id, opts...)
		if err != nil {
			return s.Explain(err).WithCode(exit.BadConnection)
		}
		return printer.TimeToLive(r, keys)
	}
	return cmd
}

func newLeaseList(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:                   "list",
		Args:                  program.NoArguments,
		Short:                 "List the IDs of all leases",
		Long:                  "List the IDs of all leases, in the order in which they expire.",
		Example:               `  quorumctl lease list`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			printer, s, err := connection.Open(run, cmd, output.NewLeases)
			if err != nil {
				return err
			}
			defer s.Close()
			ctx, cancel := s.Context()
			defer cancel()
			r, err := s.Leases(ctx)
			if err != nil {
				return s.Explain(err).WithCode(exit.BadConnection)
			}
			return printer.Leases(r)
		},
	}
}

func newLeaseKeepAlive(run *program.Run) *cobra.Command {
	var once bool
	cmd := &cobra.Command{
		Use:   "keep-alive [options] <leaseID>",
		Short: "Keep a lease alive",
		Long:  "Renew a lease periodically, until it is revoked or the command is stopped. The exit code is 2 if a renewal fails.",
		Example: `  quorumctl lease keep-alive 694d8f1c0a2b3c01
  quorumctl lease keep-alive --once 694d8f1c0a2b3c01`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVar(&once, "once", false, "renew the lease once and exit")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := leaseArgument(args, "lease keep-alive command needs lease ID as argument")
		if err != nil {
			return err
		}
		printer, s, err := connection.Open(run, cmd, output.NewLeases)
		if err != nil {
			return err
		}
		defer s.Close()
		if !once {
			return keepAlive(run, s, id, printer)
		}
		ctx, cancel := s.Context()
		defer cancel()
		r, err := s.KeepAliveOnce(ctx, id)
		if err != nil {
			return s.Explain(err).WithCode(exit.BadConnection)
		}
		return printer.KeepAlive(r)
	}
	return cmd
}

// keepAlive prints every renewal until the client library gives up: because the lease is gone, or because no server
// answered for as long as it lasts.
func keepAlive(run *program.Run, s *connection.Session, id clientv3.LeaseID, printer output.Leases) error {
	renewals, err := s.KeepAlive(context.Background(), id)
	if err != nil {
		return s.Explain(err).WithCode(exit.BadConnection)
	}
	var lasts time.Time // until when the last renewal is certain to last
	for r := range renewals {
		lasts = time.Now().Add(time.Duration(r.TTL)*time.Second - 100*time.Millisecond)
		if err := printer.KeepAlive(r); err != nil {
			return err
		}
		if err := run.Stdout.Flush(); err != nil {
			return err
		}
	}
	if time.Now().Before(lasts) { // so a server has said that the lease was revoked
		return printer.Ended(id)
	}
	return exit.Errorf(exit.BadConnection, "the lease could not be renewed").
		Hint("it does not exist, or no server has responded in time; to check: quorumctl lease timetolive %x", id)
}

// leaseArgument reads the only argument of a command, a lease id in hexadecimal.
func leaseArgument(args []string, usage string) (clientv3.LeaseID, error) {
	if len(args) != 1 {
		return 0, exit.Errorf(exit.BadArgs, "%s", usage).Hint("`quorumctl lease list` shows the IDs of all leases")
	}
	id, err := strconv.ParseInt(args[0], 16, 64)
	if err != nil {
		return 0, exit.Errorf(exit.BadArgs, "bad lease ID arg (%w), expecting ID in Hex", err).
			Hint("the ID is %q; allowed: a hexadecimal ID such as 694d8f1c0a2b3c01", args[0])
	}
	return clientv3.LeaseID(id), nil
}
