package kv

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// delFlags are the flags of del, on the command line and on a line of a transaction.
type delFlags struct {
	keys     keyRange
	prevKV   bool
	rangeSet bool
}

func (f *delFlags) register(fs *pflag.FlagSet) {
	fs.BoolVar(&f.keys.prefix, "prefix", false, "delete all keys with the prefix <key>")
	fs.BoolVar(&f.keys.fromKey, "from-key", false,
		"delete all keys that are greater than or equal to <key> in byte order")
	fs.BoolVar(&f.rangeSet, "range", false, "confirm that the second argument is the end of a range")
	fs.BoolVar(&f.prevKV, "prev-kv", false, "also print the deleted keys and values")
}

func newDel(run *program.Run) *cobra.Command {
	var f delFlags
	cmd := &cobra.Command{
		Use:   "del [options] <key> [range_end]",
		Short: "Delete a key or a range of keys",
		Long: "Delete a key or a range of keys and print how many were deleted.\n\nWith --range, the keys from <key> " +
			"up to but not including <range_end> are deleted.",
		Example: `  quorumctl del greeting
  quorumctl del users/ --prefix --prev-kv
  quorumctl del a m --range`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f.register(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		key, opts, err := f.request(args)
		if err != nil {
			return err
		}
		printer, s, err := connection.Open(run, cmd, output.NewKV)
		if err != nil {
			return err
		}
		defer s.Close()
		ctx, cancel := s.Context()
		defer cancel()
		r, err := s.Delete(ctx, key, opts...)
		if err != nil {
			return s.ExplainWrite(err)
		}
		return printer.Delete(r)
	}
	return cmd
}

// request checks the arguments and makes the request of them.
func (f *delFlags) request(args []string) (key string, opts []clientv3.OpOption, err error) {
	if len(args) == 0 || len(args) > 2 {
		return "", nil, exit.Errorf(exit.BadArgs, "del command needs one argument as key and an optional argument as range_end").
			Hint("for example: quorumctl del greeting; several keys need one del each, or a txn")
	}
	key, opts, err = f.keys.request(args)
	if err != nil {
		return "", nil, err
	}
	if len(args) == 2 && !f.rangeSet {
		return "", nil, exit.Errorf(exit.BadArgs, "del with two arguments deletes all keys between them, and so needs --range").
			Hint("to delete that range, add --range; two keys need one del each")
	}
	if f.prevKV {
		opts = append(opts, clientv3.WithPrevKV())
	}
	return key, opts, nil
}
