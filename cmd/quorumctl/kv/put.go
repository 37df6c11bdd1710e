package kv

import (
	"bufio"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/script"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// putFlags are the flags of put, on the command line and on a line of a transaction.
type putFlags struct {
	lease       string
	prevKV      bool
	ignoreValue bool
	ignoreLease bool

	command string // how a corrected command begins
}

func (f *putFlags) register(fs *pflag.FlagSet) {
	fs.StringVar(&f.lease, "lease", "0", "attach the key to the lease with this hexadecimal ID (0: no lease)")
	fs.BoolVar(&f.prevKV, "prev-kv", false, "also print the key and value that were replaced")
	fs.BoolVar(&f.ignoreValue, "ignore-value", false, "keep the key's current value; the key must exist")
	fs.BoolVar(&f.ignoreLease, "ignore-lease", false, "keep the key's current lease; the key must exist")
}

func newPut(run *program.Run) *cobra.Command {
	var f putFlags
	cmd := &cobra.Command{
		Use:   "put [options] <key> <value> (without <value>: from standard input)",
		Short: "Store a value under a key",
		Long: `Store a value under a key.

If <value> is omitted, all of standard input is stored, including a trailing newline. Put '--' before a value that
begins with '-'.`,
		Example: `  quorumctl put greeting hello
  quorumctl put config < config.yaml
  quorumctl put offset -- -5
  quorumctl put session open --lease 694d8f1c0a2b3c01
  quorumctl put greeting --ignore-value --lease 0`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f.register(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		f.command = program.Invocation(cmd) + " put" + program.OwnFlags(cmd)
		key, value, opts, err := f.request(args, run.Stdin)
		if err != nil {
			return err
		}
		printer, s, err := connection.Open(run, cmd, output.NewKV)
		if err != nil {
			return err
		}
		defer s.Close()
		if mark, encoding := script.ByteOrderMark(value); mark != "" && len(args) == 1 {
			run.Warnf("standard input begins with the byte order mark of %s text; it is stored with the value", encoding)
		}
		ctx, cancel := s.Context()
		defer cancel()
		r, err := s.Put(ctx, key, value, opts...)
		if err != nil {
			return s.ExplainWrite(err)
		}
		return printer.Put(r)
	}
	return cmd
}

// request checks the arguments and makes the request of them. It may read the value from stdin.
func (f *putFlags) request(args []string, stdin io.Reader) (key, value string, opts []clientv3.OpOption, err error) {
	const usage = "put command needs 1 argument and input from stdin or 2 arguments"
	if len(args) == 0 {
		return "", "", nil, exit.Errorf(exit.BadArgs, usage).Hint("for example: quorumctl put greeting hello")
	}
	if f.ignoreValue && len(args) > 1 {
		return "", "", nil, exit.Errorf(exit.BadArgs, "put command needs only 1 argument when 'ignore-value' is set").
			Hint("omit either the value %q or --ignore-value", args[1])
	}
	if len(args) > 2 {
		return "", "", nil, exit.Errorf(exit.BadArgs, "put takes one value, not %d", len(args)-1).
			Hint("quote a value that contains spaces: %s -- %s %s", f.command, shellword.Quote(args[0]), shellword.Quote(strings.Join(args[1:], " ")))
	}
	if !f.ignoreValue {
		if value, err = argOrStdin(args, stdin, 1); err != nil {
			return "", "", nil, exit.Errorf(exit.BadArgs, usage).
				Hint("no value was given and standard input is empty; to store an empty value, pass \"\"")
		}
	}
	lease, err := strconv.ParseInt(f.lease, 16, 64)
	if err != nil {
		return "", "", nil, exit.Errorf(exit.BadArgs, "bad lease ID (%w), expecting ID in Hex", err).
			Hint("--lease is %q; allowed: a hexadecimal ID such as 694d8f1c0a2b3c01, or 0 for none", f.lease)
	}
	if lease != 0 {
		opts = append(opts, clientv3.WithLease(clientv3.LeaseID(lease)))
	}
	if f.prevKV {
		opts = append(opts, clientv3.WithPrevKV())
	}
	if f.ignoreValue {
		opts = append(opts, clientv3.WithIgnoreValue())
	}
	if f.ignoreLease {
		opts = append(opts, clientv3.WithIgnoreLease())
	}
	return args[0], value, opts, nil
}

// argOrStdin returns argument i, or all of standard input when there is none. Empty input is an error.
func argOrStdin(args []string, stdin io.Reader, i int) (string, error) {
	if i < len(args) {
		return args[i], nil
	}
	b, err := io.ReadAll(bufio.NewReader(stdin))
	if err == nil && len(b) == 0 {
		err = io.ErrUnexpectedEOF
	}
	return string(b), err
}
