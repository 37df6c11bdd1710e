package auth

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

func newUser(run *program.Run) *cobra.Command {
	return program.Group(&cobra.Command{
		Use:   "user <subcommand>",
		Short: "Manage users",
		Long:  "Manage users. A user's permissions come from the roles that are granted to it.",
		Example: `  quorumctl user add bob
  quorumctl user get alice --detail`,
	}, newUserAdd(run), newUserDelete(run), newUserGet(run), newUserList(run), newUserPasswd(run), newUserGrantRole(run), newUserRevokeRole(run))
}

func newUserAdd(run *program.Run) *cobra.Command {
	var interactive, noPassword bool
	var password string
	cmd := &cobra.Command{
		Use:   "add <name>[:<password>]",
		Short: "Create a user",
		Long: `Create a user. The command prompts for the password twice. A new user has no access until it is granted a role.

A password on the command line is visible to other users of this machine.`,
		Example: `  quorumctl user add bob
  quorumctl user add bob --interactive=false < password.txt
  quorumctl user add bob --no-password`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVar(&interactive, "interactive", true, interactiveUsage)
	cmd.Flags().StringVar(&password, "new-user-password", "", "password of the new user; with this flag, the name may contain a colon")
	cmd.Flags().BoolVar(&noPassword, "no-password", false, "create a user without a password, which can only log in with a "+
		"client certificate")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := userNamed(cmd, args); err != nil {
			return err
		}
		name, ask := args[0], func() error { return nil }
		before, after, both := strings.Cut(name, ":")
		switch {
		case noPassword && password != "":
			return exit.Errorf(exit.BadArgs, "--no-password and --new-user-password are mutually exclusive").Hint("omit one of them")
		case noPassword, password != "":
		case both && before == "":
			return noUser(cmd)
		case both && after == "":
			return emptyPassword().Hint("to create a user that logs in with a client certificate only, use --no-password")
		case both:
			name, password = before, after
		default:
			ask = func() (err error) {
				password, err = askNewPassword(run, name, interactive)
				return err
			}
		}
		return change(run, cmd, ask, func(ctx context.Context, s *connection.Session) (output.AuthChange, error) {
			r, err := s.UserAddWithOptions(ctx, name, password, &clientv3.UserAddOptions{NoPassword: noPassword})
			return output.AuthChange{Text: "User " + name + " created", Response: (*pb.AuthUserAddResponse)(r)}, err
		})
	}
	return cmd
}

func newUserDelete(run *program.Run) *cobra.Command {
	return userCommand(&cobra.Command{
		Use:     "delete <name>",
		Short:   "Delete a user",
		Long:    "Delete a user. The roles that were granted to the user are not deleted.",
		Example: `  quorumctl user delete alice`,
	}, func(cmd *cobra.Command, name string) error {
		return change(run, cmd, nil, func(ctx context.Context, s *connection.Session) (output.AuthChange, error) {
			r, err := s.UserDelete(ctx, name)
			return output.AuthChange{Text: "User " + name + " deleted", Response: (*pb.AuthUserDeleteResponse)(r)}, err
		})
	})
}

func newUserPasswd(run *program.Run) *cobra.Command {
	var interactive bool
	cmd := userCommand(&cobra.Command{
		Use:   "passwd <name>",
		Short: "Change the password of a user",
		Long:  "Change the password of a user. The command prompts for the new password twice.",
		Example: `  quorumctl user passwd alice
  quorumctl user passwd alice --interactive=false < password.txt`,
	}, func(cmd *cobra.Command, name string) error {
		var password string
		ask := func() (err error) {
			password, err = askNewPassword(run, name, interactive)
			return err
		}
		return change(run, cmd, ask, func(ctx context.Context, s *connection.Session) (output.AuthChange, error) {
			var trailer metadata.MD
			r, err := pb.NewAuthClient(s.ActiveConnection()).UserChangePassword(ctx,
				&pb.AuthUserChangePasswordRequest{Name: name, Password: password}, grpc.WaitForReady(true), grpc.Trailer(&trailer))
			if warnings := apiext.Warnings(trailer); err == nil && len(warnings) > 0 { // as in etcd, the call succeeds without an effect
				err = errors.New(strings.Join(warnings, "; "))
			}
			return output.AuthChange{Text: "Password updated", Response: r}, clientv3.ContextError(ctx, err)
		})
	})
	cmd.Flags().BoolVar(&interactive, "interactive", true, interactiveUsage)
	return cmd
}

func newUserGet(run *program.Run) *cobra.Command {
	var detail bool
	cmd := userCommand(&cobra.Command{
		Use:   "get <name>",
		Short: "Show the roles of a user",
		Long:  "Show the roles of a user. With --detail, also show the permissions of each role.",
		Example: `  quorumctl user get alice
  quorumctl user get alice --detail`,
	}, func(cmd *cobra.Command, name string) error {
		if detail {
			return showPermissions(run, cmd, name)
		}
		return show(run, cmd, output.NewUsers, func(s *connection.Session, ctx context.Context) (*clientv3.AuthUserGetResponse, error) {
			return s.UserGet(ctx, name)
		}, func(p output.Users, r *clientv3.AuthUserGetResponse) error { return p.User(name, r) })
	})
	cmd.Flags().BoolVar(&detail, "detail", false, "also show the permissions of each role")
	return cmd
}

// showPermissions prints the roles of a user. In every format, etcdctl writes the name before them, and an empty line before each.
func showPermissions(run *program.Run, cmd *cobra.Command, user string) error {
	var names []string
	return show(run, cmd, output.NewRoles, func(s *connection.Session, ctx context.Context) ([]*clientv3.AuthRoleGetResponse, error) {
		r, err := s.UserGet(ctx, user)
		if err != nil {
			return nil, err
		}
		names = r.Roles
		roles := make([]*clientv3.AuthRoleGetResponse, len(names))
		for i, name := range names {
			if roles[i], err = s.RoleGet(ctx, name); err != nil {
				return nil, err
			}
		}
		return roles, nil
	}, func(printer output.Roles, roles []*clientv3.AuthRoleGetResponse) error {
		fmt.Fprintln(run.Stdout, "User:", user)
		for i, name := range names {
			fmt.Fprintln(run.Stdout)
			if err := printer.Role(name, roles[i]); err != nil {
				return err
			}
		}
		return nil
	})
}

func newUserList(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:               "list",
		Short:             "List all users",
		Long:              "List all users.",
		Example:           `  quorumctl user list`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return exit.Errorf(exit.BadArgs, "user list command requires no arguments").Hint("to show one user: quorumctl user get NAME")
			}
			return show(run, cmd, output.NewUsers, (*connection.Session).UserList, output.Users.UserList)
		},
	}
}

func newUserGrantRole(run *program.Run) *cobra.Command {
	return userRoleCommand(run, &cobra.Command{
		Use:     "grant-role <user> <role>",
		Short:   "Grant a role to a user",
		Long:    "Grant a role to a user, which gives the user the role's permissions. The root role has full access.",
		Example: `  quorumctl user grant-role alice reader`,
	}, "user grant command requires user name and role name as its argument",
		func(ctx context.Context, s *connection.Session, user, role string) (output.AuthChange, error) {
			r, err := s.UserGrantRole(ctx, user, role)
			return output.AuthChange{Text: fmt.Sprintf("Role %s is granted to user %s", role, user),
				Response: (*pb.AuthUserGrantRoleResponse)(r)}, err
		})
}

func newUserRevokeRole(run *program.Run) *cobra.Command {
	return userRoleCommand(run, &cobra.Command{
		Use:     "revoke-role <user> <role>",
		Short:   "Revoke a role from a user",
		Long:    "Revoke a role from a user. The user keeps the permissions of its other roles.",
		Example: `  quorumctl user revoke-role alice reader`,
	}, "user revoke-role requires user name and role name as its argument",
		func(ctx context.Context, s *connection.Session, user, role string) (output.AuthChange, error) {
			r, err := s.UserRevokeRole(ctx, user, role)
			return output.AuthChange{Text: fmt.Sprintf("Role %s is revoked from user %s", role, user),
				Response: (*pb.AuthUserRevokeRoleResponse)(r)}, err
		})
}

func userRoleCommand(run *program.Run, cmd *cobra.Command, usage string,
	request func(ctx context.Context, s *connection.Session, user, role string) (output.AuthChange, error)) *cobra.Command {
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 2 {
			return exit.Errorf(exit.BadArgs, "%s", usage).Hint("for example: quorumctl user %s alice reader", cmd.Name())
		}
		return change(run, cmd, nil, func(ctx context.Context, s *connection.Session) (output.AuthChange, error) {
			return request(ctx, s, args[0], args[1])
		})
	}
	return cmd
}

// userCommand makes a command whose argument is the name of a user.
func userCommand(cmd *cobra.Command, do func(cmd *cobra.Command, name string) error) *cobra.Command {
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := userNamed(cmd, args); err != nil {
			return err
		}
		return do(cmd, args[0])
	}
	return cmd
}

// userNamed checks that the arguments are one name. It repeats none of them: one may be a password.
func userNamed(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return exit.Errorf(exit.BadArgs, "user %s command requires user name as its argument", cmd.Name()).
			Hint("for example: quorumctl user %s alice", cmd.Name())
	}
	if args[0] == "" {
		return noUser(cmd)
	}
	return nil
}

func noUser(cmd *cobra.Command) error {
	return exit.Errorf(exit.BadArgs, "empty user name is not allowed").Hint("for example: quorumctl user %s alice", cmd.Name())
}
