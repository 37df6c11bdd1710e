package auth

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

func newRole(run *program.Run) *cobra.Command {
	return program.Group(&cobra.Command{
		Use:   "role <subcommand>",
		Short: "Manage roles and their permissions",
		Long: `Manage roles for role-based access control (RBAC). A role gives its users read or write permission on keys and key
ranges.`,
		Example: `  quorumctl role add auditor
  quorumctl role grant-permission reader read config/ --prefix`,
	}, newRoleAdd(run), newRoleDelete(run), newRoleGet(run), newRoleList(run), newRoleGrantPermission(run), newRoleRevokePermission(run))
}

func newRoleAdd(run *program.Run) *cobra.Command {
	return roleCommand(&cobra.Command{
		Use:     "add <name>",
		Short:   "Create a role",
		Long:    "Create a role. A new role has no permissions; add them with `quorumctl role grant-permission`.",
		Example: `  quorumctl role add auditor`,
	}, func(cmd *cobra.Command, name string) error {
		return change(run, cmd, nil, func(ctx context.Context, s *connection.Session) (output.AuthChange, error) {
			r, err := s.RoleAdd(ctx, name)
			return output.AuthChange{Text: "Role " + name + " created", Response: (*pb.AuthRoleAddResponse)(r)}, err
		})
	})
}

func newRoleDelete(run *program.Run) *cobra.Command {
	return roleCommand(&cobra.Command{
		Use:     "delete <name>",
		Short:   "Delete a role",
		Long:    "Delete a role. Users that have the role lose its permissions.",
		Example: `  quorumctl role delete reader`,
	}, func(cmd *cobra.Command, name string) error {
		return change(run, cmd, nil, func(ctx context.Context, s *connection.Session) (output.AuthChange, error) {
			r, err := s.RoleDelete(ctx, name)
			return output.AuthChange{Text: "Role " + name + " deleted", Response: (*pb.AuthRoleDeleteResponse)(r)}, err
		})
	})
}

func newRoleGet(run *program.Run) *cobra.Command {
	return roleCommand(&cobra.Command{
		Use:     "get <name>",
		Short:   "Show the permissions of a role",
		Long:    "Show the keys and key ranges that a role may read and write.",
		Example: `  quorumctl role get reader`,
	}, func(cmd *cobra.Command, name string) error {
		return show(run, cmd, output.NewRoles, func(s *connection.Session, ctx context.Context) (*clientv3.AuthRoleGetResponse, error) {
			return s.RoleGet(ctx, name)
		}, func(p output.Roles, r *clientv3.AuthRoleGetResponse) error { return p.Role(name, r) })
	})
}

func newRoleList(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:               "list",
		Short:             "List all roles",
		Long:              "List all roles.",
		Example:           `  quorumctl role list`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return exit.Errorf(exit.BadArgs, "role list command requires no arguments").Hint("to show one role: quorumctl role get NAME")
			}
			return show(run, cmd, output.NewRoles, (*connection.Session).RoleList, output.Roles.RoleList)
		},
	}
}

func newRoleGrantPermission(run *program.Run) *cobra.Command {
	var keys keyRange
	cmd := &cobra.Command{
		Use:   "grant-permission <role> read|write|readwrite <key> [<end>]",
		Short: "Grant a role permission to read or write keys",
		Long: "Grant a role permission to read or write a key, or the range from <key> up to but not including <end>.\n\n" +
			"An existing permission for the same key or range is replaced, so granting `read` also revokes write access.",
		Example: `  quorumctl role grant-permission reader read greeting
  quorumctl role grant-permission reader readwrite config/ --prefix
  quorumctl role grant-permission reader read "" --prefix`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return []cobra.Completion{"read", "write", "readwrite"}, cobra.ShellCompDirectiveNoFileComp
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
	}
	keys.register(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) < 3 {
			return exit.Errorf(exit.BadArgs, "role grant command requires role name, permission type, and key [endkey] as its argument").
				Hint("for example: quorumctl role grant-permission reader read config/ --prefix")
		}
		kind, err := clientv3.StrToPermissionType(args[1])
		if err != nil {
			return exit.Errorf(exit.BadArgs, "%w", err).
				Hint("the permission type (read, write or readwrite) goes between the role and the key")
		}
		key, end, err := keys.bounds(run, args[2:])
		if err != nil {
			return err
		}
		return change(run, cmd, nil, func(ctx context.Context, s *connection.Session) (output.AuthChange, error) {
			r, err := s.RoleGrantPermission(ctx, args[0], key, end, kind)
			if errors.Is(err, rpctypes.ErrInvalidAuthMgmt) {
				return output.AuthChange{}, exit.Errorf(exit.Failure, "%w", err).
					Hint("the range is empty: the range end %q must sort after the key %q", end, key)
			}
			return output.AuthChange{Text: "Role " + args[0] + " updated", Response: (*pb.AuthRoleGrantPermissionResponse)(r)}, err
		})
	}
	return cmd
}

func newRoleRevokePermission(run *program.Run) *cobra.Command {
	var keys keyRange
	cmd := &cobra.Command{
		Use:   "revoke-permission <role> <key> [<end>]",
		Short: "Revoke a permission from a role",
		Long: "Revoke a permission from a role. Specify the key or range exactly as it was granted; `quorumctl role get` shows it.\n" +
			"Part of a range cannot be revoked.",
		Example: `  quorumctl role revoke-permission reader greeting
  quorumctl role revoke-permission reader config/ --prefix`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
	}
	keys.register(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) < 2 {
			return exit.Errorf(exit.BadArgs, "role revoke-permission command requires role name and key [endkey] as its argument").
				Hint("for example: quorumctl role revoke-permission reader config/ --prefix")
		}
		key, end, err := keys.bounds(run, args[1:])
		if err != nil {
			return err
		}
		return change(run, cmd, nil, func(ctx context.Context, s *connection.Session) (output.AuthChange, error) {
			r, err := s.RoleRevokePermission(ctx, args[0], key, end)
			return output.AuthChange{Text: fmt.Sprintf("Permission of %s is revoked from role %s", rangeText(args[1], end), args[0]),
				Response: (*pb.AuthRoleRevokePermissionResponse)(r)}, err
		})
	}
	return cmd
}

// rangeText names keys as etcdctl does.
func rangeText(key, end string) string {
	switch end {
	case "":
		return "key " + key
	case noEnd:
		return fmt.Sprintf("range [%s, <open ended>", key)
	}
	return fmt.Sprintf("range [%s, %s)", key, end)
}

// roleCommand makes a command whose argument is the name of a role.
func roleCommand(cmd *cobra.Command, do func(cmd *cobra.Command, name string) error) *cobra.Command {
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return exit.Errorf(exit.BadArgs, "role %s command requires role name as its argument", cmd.Name()).
				Hint("for example: quorumctl role %s reader", cmd.Name())
		}
		return do(cmd, args[0])
	}
	return cmd
}

// keyRange says which keys a permission is about: one, those with a prefix, those from a key on, or those between two.
type keyRange struct{ prefix, fromKey bool }

func (r *keyRange) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&r.prefix, "prefix", false, "apply to all keys with the prefix <key>; an empty <key> means all keys")
	cmd.Flags().BoolVar(&r.fromKey, "from-key", false, "apply to <key> and all keys that sort after it")
}

const (
	firstKey = "\x00" // no key is before it
	noEnd    = "\x00" // as the end of a range: after all keys
)

// bounds returns the first key and the end of the range, as the server stores them.
func (r *keyRange) bounds(run *program.Run, args []string) (key, end string, err error) {
	key = args[0]
	switch {
	case len(args) > 1 && r.prefix:
		return "", "", r.contradiction(errors.New("unexpected endkey argument with --prefix flag"))
	case len(args) > 1 && r.fromKey:
		return "", "", r.contradiction(errors.New("unexpected endkey argument with --from-key flag"))
	case r.prefix && r.fromKey:
		return "", "", r.contradiction(errors.New("--from-key and --prefix flags are mutually exclusive"))
	case len(args) > 2:
		return "", "", exit.Errorf(exit.BadArgs, "too many arguments: %q follows the key and the range end", args[2]).
			Hint("give one key or range per command, and quote a key that contains spaces")
	}
	switch {
	case r.fromKey, r.prefix && key == "":
		end = noEnd
	case r.prefix:
		end = clientv3.GetPrefixRangeEnd(key)
	case len(args) > 1:
		end = args[1]
	case key == "":
		run.Warnf("an empty key means only the key \"\\x00\"; for all keys, use \"\" --prefix")
	}
	if key == "" {
		key = firstKey
	}
	return key, end, nil
}

func (r *keyRange) contradiction(err error) error {
	return exit.Errorf(exit.BadArgs, "%w", err).Hint("use only one of --prefix, --from-key and a range end")
}
