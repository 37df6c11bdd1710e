// Package auth has the commands that say who may use a cluster, and for what.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package auth

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// Commands returns the commands of this package.
func Commands(run *program.Run) []*cobra.Command {
	return []*cobra.Command{newAuth(run), newUser(run), newRole(run)}
}

// root is the name of the user and of the role that may do everything.
const root = "root"

func newAuth(run *program.Run) *cobra.Command {
	return program.Group(&cobra.Command{
		Use:   "auth <subcommand>",
		Short: "Enable or disable authentication",
		Long: "Enable or disable authentication. While authentication is enabled, every client must log in, and role-based access\n" +
			"control (RBAC) limits it to the permissions of its user's roles.\n\n" +
			"The root user, which has full access, must exist first. Create it with `quorumctl user add root`.",
		Example: `  quorumctl auth enable
  quorumctl auth status`,
	}, newAuthEnable(run), newAuthDisable(run), newAuthStatus(run))
}

func newAuthEnable(run *program.Run) *cobra.Command {
	return switchCommand(run, &cobra.Command{
		Use:   "enable",
		Short: "Enable authentication",
		Long: `Enable authentication. From then on, clients must log in, for example with --user.

The root user must exist. It is granted the root role if it does not have that role yet. Other users have no access
until they are granted a role with permissions.`,
		Example: `  quorumctl auth enable`,
	}, "Authentication Enabled", func(ctx context.Context, s *connection.Session) error {
		_, err := s.AuthEnable(ctx)
		if !errors.Is(err, rpctypes.ErrRootRoleNotExist) {
			return err
		}
		if _, err = s.RoleAdd(ctx, root); errors.Is(err, rpctypes.ErrRoleAlreadyExist) {
			return exit.Errorf(exit.Failure, "%w", err).
				Hint("the root user does not have the root role; run `quorumctl user grant-role root root`, then try again")
		}
		if err == nil {
			_, err = s.UserGrantRole(ctx, root, root)
		}
		if err == nil {
			_, err = s.AuthEnable(ctx)
		}
		return err
	})
}

func newAuthDisable(run *program.Run) *cobra.Command {
	cmd := switchCommand(run, &cobra.Command{
		Use:   "disable",
		Short: "Disable authentication",
		Long: "Disable authentication. Any client that can connect to a client port can then read and write all keys. Users and\n" +
			"roles are kept, and apply again after the next `auth enable`.\n\n" +
			"If the root password is lost, stop one member and run this command on its machine with --data-dir. The member\n" +
			"disables authentication for the whole cluster when it starts.",
		Example: "  quorumctl auth disable\n  quorumctl auth disable --data-dir n1.quorumkv",
	}, "Authentication Disabled", func(ctx context.Context, s *connection.Session) error {
		_, err := s.AuthDisable(ctx)
		return err
	})
	ask, dir := cmd.RunE, ""
	cmd.Flags().StringVar(&dir, "data-dir", "", "data directory of a stopped member, which disables authentication at its next start")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := noArguments(cmd, args); err != nil {
			return err
		}
		if !cmd.Flags().Changed("data-dir") {
			return ask(cmd, args)
		}
		return datadir.Command(func(*cobra.Command, []string) error { return disableInFiles(run, dir) })(cmd, args)
	}
	return cmd
}

// switchCommand makes a command that switches authentication, and says so in the same words in every format.
func switchCommand(run *program.Run, cmd *cobra.Command, done string,
	request func(context.Context, *connection.Session) error) *cobra.Command {
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := noArguments(cmd, args); err != nil {
			return err
		}
		printer, s, err := connection.Open(run, cmd, output.NewText)
		if err != nil {
			return err
		}
		defer s.Close()
		ctx, cancel := s.Context()
		defer cancel()
		if err := request(ctx, s); err != nil {
			return explained(s, err)
		}
		return printer.Line(done)
	}
	return cmd
}

func newAuthStatus(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show whether authentication is enabled",
		Long: `Show whether authentication is enabled, and the auth revision, which increases with every change to users or roles.
This command needs no credentials.`,
		Example: `  quorumctl auth status
  quorumctl auth status -w json`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := noArguments(cmd, args); err != nil {
				return err
			}
			return show(run, cmd, output.NewUsers, (*connection.Session).AuthStatus, output.Users.AuthStatus)
		},
	}
}

func noArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return exit.Errorf(exit.BadArgs, "auth %s command does not accept any arguments", cmd.Name()).
		Hint("the command applies to the whole cluster: %s auth %s", program.Invocation(cmd), cmd.Name())
}

// show asks the cluster about users or roles, and prints the answer.
func show[P, R any](run *program.Run, cmd *cobra.Command, format func(output.Config) (P, error),
	ask func(*connection.Session, context.Context) (R, error), printAnswer func(P, R) error) error {
	printer, s, err := connection.Open(run, cmd, format)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := s.Context()
	defer cancel()
	r, err := ask(s, ctx)
	if err != nil {
		return s.Explain(err)
	}
	return printAnswer(printer, r)
}

// change makes one change of users or roles. ask, if there is one, asks for what is still missing, once the format is known to be
// right: nobody has to type a password for nothing.
func change(run *program.Run, cmd *cobra.Command, ask func() error,
	request func(context.Context, *connection.Session) (output.AuthChange, error)) error {
	printer, s, err := connection.Open(run, cmd, func(c output.Config) (output.AuthChanges, error) {
		printer, err := output.NewAuthChanges(c)
		if err == nil && ask != nil {
			err = ask()
		}
		return printer, err
	})
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := s.Context()
	defer cancel()
	c, err := request(ctx, s)
	if err != nil {
		return explained(s, err)
	}
	return printer.AuthChanged(c)
}

// explained adds to the error of a change what the user can do, unless the command has done so itself.
func explained(s *connection.Session, err error) error {
	var done *exit.Error
	if errors.As(err, &done) {
		return done
	}
	return s.ExplainWrite(err)
}
