// Package mirror has the command make-mirror, which copies keys and their changes to another cluster.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package mirror

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const makeMirrorHelp = `Mirror keys to another cluster: copy all keys, or the keys with a prefix, and then every change to them.

Values are copied; leases and history are not. The changes of one revision are written to the destination in one
transaction, unless there are more than --max-txn-ops of them. Every 30 seconds, the command prints the number of
keys that it has written or deleted.

The command runs until it is stopped or fails permanently. If the initial copy was complete, it then prints the --rev
value with which to resume. While a cluster is unreachable, has no leader or is full, the command warns and retries.
A write to the destination has a time limit only if --command-timeout is set.

A write is never repeated if its outcome is unknown, as after a timeout or a broken connection, because the first
attempt could arrive late and undo later changes. The command then exits with 1.`

type flags struct {
	prefix       string
	rev          int64
	maxTxnOps    uint
	destPrefix   string
	noDestPrefix bool
	limited      bool // --command-timeout is set

	destination    clientv3.SecureConfig
	user, password string
}

func (f *flags) register(fs *pflag.FlagSet) {
	fs.StringVar(&f.prefix, "prefix", "", "mirror only keys with this prefix")
	fs.Int64Var(&f.rev, "rev", 0, "skip the initial copy and mirror changes from this revision on (0: copy all keys first)")
	fs.UintVar(&f.maxTxnOps, "max-txn-ops", 128, "maximum number of changes in one transaction at the destination")
	fs.StringVar(&f.destPrefix, "dest-prefix", "", "replace --prefix with this prefix at the destination (empty: keep --prefix)")
	fs.BoolVar(&f.noDestPrefix, "no-dest-prefix", false, "strip --prefix from the keys at the destination")

	fs.StringVar(&f.destination.Cert, "dest-cert", "", "client certificate file (PEM) for the destination")
	fs.StringVar(&f.destination.Key, "dest-key", "", "private key file (PEM) for --dest-cert")
	fs.StringVar(&f.destination.Cacert, "dest-cacert", "",
		"CA certificate file (PEM) for verifying the destination's certificate")
	fs.BoolVar(&f.destination.InsecureTransport, "dest-insecure-transport", true,
		"connect without TLS if the destination has no scheme and no other --dest TLS flag is set")
	fs.StringVar(&f.user, "dest-user", "",
		"user for the destination, as name or name:password (prompts if no password is given)")
	fs.StringVar(&f.password, "dest-password", "", "password for --dest-user, which then must be a name only")
}

// New returns the command make-mirror.
func New(run *program.Run) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "make-mirror [options] <destination>",
		Short: "Mirror keys and their changes to another cluster",
		Long:  makeMirrorHelp,
		Example: `  quorumctl make-mirror 10.0.0.2:2379
  quorumctl make-mirror 10.0.0.2:2379 --prefix users/ --dest-prefix eu/users/
  quorumctl make-mirror 10.0.0.2:2379 --rev 1043`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f.register(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return exit.Errorf(exit.BadArgs, "make-mirror takes one destination argument").
				Hint("for example: quorumctl make-mirror 10.0.0.2:2379; --endpoints specifies the source cluster")
		}
		if f.noDestPrefix && f.destPrefix != "" {
			return exit.Errorf(exit.BadArgs, "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one")
		}
		_, source, err := connection.Open(run, cmd, output.NewText)
		if err != nil {
			return err
		}
		defer source.Close()
		destination, err := f.connect(run, source.Settings, args[0])
		if err != nil {
			return err
		}
		defer destination.Close()
		defer source.WarnOfOutages(run, "the source")()
		defer destination.WarnOfOutages(run, "the destination")()
		f.limited = cmd.Flags().Changed("command-timeout")
		stop := run.UntilSignal()
		defer stop.Release()
		return newMirrorer(run, f, source, destination).run(stop)
	}
	return cmd
}

// connect makes a client for the destination. It has the limits of the source's, but nothing of its identity.
func (f *flags) connect(run *program.Run, s connection.Settings, destination string) (*connection.Session, error) {
	auth, err := connection.Login(run, f.user, f.password, "Destination Password")
	if err != nil {
		return nil, err
	}
	s.Spec.Endpoints, s.Spec.Secure, s.Spec.Auth = strings.Split(destination, ","), &f.destination, auth
	d, failed := s.Open(s.Spec.Endpoints)
	if failed == nil {
		return d, nil
	}
	if failed.Code == exit.BadArgs {
		failed.Hints = []string{"--dest-cert, --dest-key and --dest-cacert must be readable PEM files, and --dest-key must " +
			"match --dest-cert"}
	}
	return nil, failed
}
