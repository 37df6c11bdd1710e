package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

func newMemberAdd(run *program.Run) *cobra.Command {
	var urls string
	var learner, asStandby bool
	cmd := &cobra.Command{
		Use:   "add <name>",
		Short: "Add a member to the cluster",
		Long: `Add a member to the cluster, before the new member is started. The command prints the settings to start it with.

A QuorumKV member that is started with --join adds itself, and needs this command only if authentication is enabled.`,
		Example:           `  quorumctl member add n4 --peer-urls=http://10.0.0.4:2380`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&urls, "peer-urls", "", "comma-separated peer URLs of the new member")
	cmd.Flags().BoolVar(&learner, "learner", false, "add the member as a learner, which does not vote until it is promoted")
	cmd.Flags().BoolVar(&asStandby, "standby", false, "add the member as a standby learner, which is promoted when the cluster needs it")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		const example = "for example: quorumctl member add n4 --peer-urls=http://10.0.0.4:2380"
		switch {
		case len(args) == 0:
			return exit.Errorf(exit.BadArgs, "member name not provided").Hint(example)
		case len(args) > 1:
			return exit.Errorf(exit.BadArgs, "too many arguments").Hint(example)
		case urls == "":
			return exit.Errorf(exit.BadArgs, "member peer urls not provided").Hint(example)
		case learner && asStandby:
			return exit.Errorf(exit.BadArgs, "--learner and --standby are mutually exclusive").
				Hint("use --learner for a member that only you promote, or --standby for one that the cluster promotes")
		}
		var notStandby error
		err := changeMember(run, cmd, func(ctx context.Context, s *connection.Session) (output.MemberChange, *exit.Error) {
			add, as := s.MemberAdd, " "
			if learner {
				add = s.MemberAddAsLearner
			} else if asStandby {
				add = func(ctx context.Context, urls []string) (*clientv3.MemberAddResponse, error) {
					r, confirmed, err := apiext.AddStandby(ctx, s.ActiveConnection(), urls)
					if err == nil && !confirmed {
						notStandby = exit.Errorf(exit.Failure, "the server does not support --standby, and has added an ordinary learner").
							Hint("promote it yourself with `quorumctl member promote`, or remove it: %s member remove %x",
								program.Invocation(cmd), r.Member.GetID())
					}
					return r, err
				}
			}
			r, err := add(ctx, strings.Split(urls, ","))
			if err != nil {
				return output.MemberChange{}, s.ExplainWrite(err)
			}
			if r.Member.GetIsLearner() {
				as = " as learner "
			}
			text := fmt.Sprintf("Member %16x added%sto cluster %16x\n\n", r.Member.GetID(), as, r.Header.GetClusterId()) +
				settingsOf(args[0], urls, r.Member.GetID(), r.Members)
			return output.MemberChange{Text: text, Response: (*pb.MemberAddResponse)(r), Added: r.Member}, nil
		})
		return cmp.Or(err, notStandby)
	}
	return cmd
}

// settingsOf are the variables with which a new member starts, as etcdctl prints them.
func settingsOf(name, urls string, id uint64, members []*pb.Member) string {
	var all []string
	for _, m := range members {
		is := m.GetName()
		if m.GetID() == id {
			is = name
		}
		for _, url := range m.GetPeerURLs() {
			all = append(all, is+"="+url)
		}
	}
	return fmt.Sprintf("ETCD_NAME=%s\nETCD_INITIAL_CLUSTER=%s\nETCD_INITIAL_ADVERTISE_PEER_URLS=%s\nETCD_INITIAL_CLUSTER_STATE=\"existing\"",
		quoteSetting(name), quoteSetting(strings.Join(all, ",")), quoteSetting(urls))
}

// quoteSetting uses etcdctl's double quotes, unless a shell would expand the value in them.
func quoteSetting(value string) string {
	if strings.ContainsAny(value, "$`") {
		return shellword.Quote(value)
	}
	return strconv.Quote(value)
}

func newMemberRemove(run *program.Run) *cobra.Command {
	var dead bool
	var token string
	cmd := memberCommand(run, &cobra.Command{
		Use:   "remove <member-id or name> | --dead [--confirm <token>]",
		Short: "Remove a member from the cluster",
		Long: `Permanently remove a member from the cluster, whether or not it is running. A running member exits. The request is
rejected if the remaining live voters would not form a quorum.

With --dead, the command lists the members that the leader cannot reach and for how long, and prints a token. Run it
again with --confirm and that token to remove those members one at a time. If the set of unreachable members has
changed in the meantime, nothing is removed.`,
		Example: `  quorumctl member remove 8e9e05c52164694d
  quorumctl member remove n2
  quorumctl member remove --dead
  quorumctl member remove --dead --confirm 7a1a44797d`,
		DisableFlagsInUseLine: true,
	}, func(ctx context.Context, s *connection.Session, id uint64) (output.MemberChange, error) {
		r, err := s.MemberRemove(ctx, id)
		answer := (*pb.MemberRemoveResponse)(r)
		return output.MemberChange{Text: changed(id, "removed from", answer.GetHeader()), Response: answer}, err
	})
	cmd.Flags().BoolVar(&dead, "dead", false, "list the members that the leader cannot reach, and print a token for --confirm")
	cmd.Flags().StringVar(&token, "confirm", "", "with --dead, remove the unreachable members for which this token was printed")
	removeOne := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case !dead && token != "":
			return exit.Errorf(exit.BadArgs, "--confirm requires --dead").
				Hint("list the unreachable members first: quorumctl member remove --dead")
		case !dead:
			return removeOne(cmd, args)
		case len(args) > 0:
			return exit.Errorf(exit.BadArgs, "--dead takes no member ID").
				Hint("to remove one member: %s member remove %s", program.Invocation(cmd), shellword.Quote(args[0]))
		}
		return removeDead(run, cmd, token)
	}
	return cmd
}

func newMemberPromote(run *program.Run) *cobra.Command {
	return memberCommand(run, &cobra.Command{
		Use:     "promote <member-id or name>",
		Short:   "Promote a learner to a voting member",
		Long:    "Promote a learner to a voting member. The learner must have caught up with the leader.",
		Example: `  quorumctl member promote 8e9e05c52164694d`,
	}, func(ctx context.Context, s *connection.Session, id uint64) (output.MemberChange, error) {
		r, err := s.MemberPromote(ctx, id)
		answer := (*pb.MemberPromoteResponse)(r)
		return output.MemberChange{Text: changed(id, "promoted in", answer.GetHeader()), Response: answer}, err
	})
}

func newMemberUpdate(run *program.Run) *cobra.Command {
	var urls string
	cmd := memberCommand(run, &cobra.Command{
		Use:     "update <member-id or name>",
		Short:   "Update the peer URLs of a member",
		Long:    "Update the peer URLs of a member, so that the other members reach it at its new address.",
		Example: `  quorumctl member update 8e9e05c52164694d --peer-urls=http://10.0.0.4:2380`,
	}, func(ctx context.Context, s *connection.Session, id uint64) (output.MemberChange, error) {
		r, err := s.MemberUpdate(ctx, id, strings.Split(urls, ","))
		answer := (*pb.MemberUpdateResponse)(r)
		return output.MemberChange{Text: changed(id, "updated in", answer.GetHeader()), Response: answer}, err
	})
	cmd.Flags().StringVar(&urls, "peer-urls", "", "comma-separated new peer URLs of the member")
	change := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 && urls == "" {
			return exit.Errorf(exit.BadArgs, "member peer urls not provided").
				Hint("for example: quorumctl member update %s --peer-urls=http://10.0.0.4:2380", shellword.Quote(args[0]))
		}
		return change(cmd, args)
	}
	return cmd
}

func changed(id uint64, how string, h *pb.ResponseHeader) string {
	return fmt.Sprintf("Member %16x %s cluster %16x", id, how, h.GetClusterId())
}

// memberCommand makes a command that changes the member whose ID or name is the argument.
func memberCommand(run *program.Run, cmd *cobra.Command,
	change func(ctx context.Context, s *connection.Session, id uint64) (output.MemberChange, error)) *cobra.Command {
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return exit.Errorf(exit.BadArgs, "member ID is not provided").Hint("`quorumctl member list` shows the IDs and names")
		}
		member := memberArg{text: args[0], badID: "bad member ID arg (%w), expecting ID in Hex"}
		return changeMember(run, cmd, func(ctx context.Context, s *connection.Session) (c output.MemberChange, failed *exit.Error) {
			failed = member.change(ctx, s, func(id uint64) (err error) {
				c, err = change(ctx, s, id)
				return err
			})
			return c, failed
		})
	}
	return cmd
}

func changeMember(run *program.Run, cmd *cobra.Command,
	change func(context.Context, *connection.Session) (output.MemberChange, *exit.Error)) error {
	printer, s, err := connection.Open(run, cmd, output.NewMemberChanges)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := s.Context()
	defer cancel()
	c, failed := change(ctx, s)
	if failed != nil {
		return failed
	}
	return printer.Changed(c)
}
