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

const makeMirrorHelp = `Copy all keys, or those with a prefix, to another cluster, and every change of them from then on.

Values are copied, leases and histories are not. The changes of one revision reach the destination in one transaction,
unless there are more than --max-txn-ops of them. Every 30 seconds a line says how many keys were written or deleted.

The command runs until it is stopped or fails. It then says from which --rev on it can go on, if it has mirrored a change.`

type flags struct {
	prefix       string
	rev          int64
	maxTxnOps    uint
	destPrefix   string
	noDestPrefix bool

	destination    clientv3.SecureConfig
	user, password string
}

func (f *flags) register(fs *pflag.FlagSet) {
	fs.StringVar(&f.prefix, "prefix", "", "mirror only keys that begin with this")
	fs.Int64Var(&f.rev, "rev", 0, "copy nothing, and mirror the changes from this revision on (0: copy everything first)")
	fs.UintVar(&f.maxTxnOps, "max-txn-ops", 128, "at most this many changes in one transaction")
	fs.StringVar(&f.destPrefix, "dest-prefix", "", "write keys with this in place of --prefix (empty: --prefix)")
	fs.BoolVar(&f.noDestPrefix, "no-dest-prefix", false, "write keys without their --prefix")

	fs.StringVar(&f.destination.Cert, "dest-cert", "", "present this certificate file (PEM) to the destination")
	fs.StringVar(&f.destination.Key, "dest-key", "", "private key file (PEM) of --dest-cert")
	fs.StringVar(&f.destination.Cacert, "dest-cacert", "",
		"trust a destination whose certificate these authorities (PEM) signed")
	fs.BoolVar(&f.destination.InsecureTransport, "dest-insecure-transport", true,
		"talk without TLS to a destination without a scheme, unless another TLS flag for it is set")
	fs.StringVar(&f.user, "dest-user", "",
		"log in to the destination as name or name:password (asks for a missing password)")
	fs.StringVar(&f.password, "dest-password", "", "password of --dest-user, which then must not contain one")
}

// New returns the command make-mirror.
func New(run *program.Run) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "make-mirror [options] <destination>",
		Short: "Copy keys and all their changes to another cluster",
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
				Hint("for example: quorumctl make-mirror 10.0.0.2:2379; --endpoints says where the keys come from")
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
	s.Spec.Secure, s.Spec.Auth = &f.destination, auth
	d, failed := s.Open(strings.Split(destination, ","))
	if failed == nil {
		return d, nil
	}
	if failed.Code == exit.BadArgs {
		failed.Hints = []string{"--dest-cert, --dest-key and --dest-cacert must name readable PEM files, and --dest-cert " +
			"and --dest-key belong together"}
	}
	return nil, failed
}
