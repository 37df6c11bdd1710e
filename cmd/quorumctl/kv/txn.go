package kv

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/script"
)

const txnHelp = `Read a transaction from standard input and execute it atomically.

A transaction has three parts, each ended by an empty line:
  1. comparisons, one per line
  2. requests (put, get, del) to execute if all comparisons are true
  3. requests to execute if any comparison is false

A comparison has the form TARGET("KEY") OPERATOR "VALUE". The operators are =, !=, < and >. The targets are:
  value, val       the key's value
  version, ver     the number of writes to the key since it was created (0: the key does not exist)
  create, c        the revision at which the key was created
  mod, m           the revision at which the key was last modified
  lease            the hexadecimal ID of the key's lease

A request is a put, get or del command line with its flags. Double-quoted strings support Go's escapes, such as \n
and \x00. Single-quoted strings are taken literally.`

func newTxn(run *program.Run) *cobra.Command {
	var interactive bool
	cmd := &cobra.Command{
		Use:   "txn [options]",
		Short: "Execute a transaction read from standard input",
		Long:  txnHelp,
		Example: `  quorumctl txn <<'EOF'
  mod("greeting") > "0"

  put greeting "hello again"

  put greeting "hello"
  put created yes

  EOF

  quorumctl txn -i`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVarP(&interactive, "interactive", "i", false, "prompt for each part of the transaction")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 0 {
			return exit.Errorf(exit.BadArgs, "txn command does not accept argument").
				Hint("the transaction is read from standard input; see `quorumctl txn --help`")
		}
		printer, s, err := connection.Open(run, cmd, output.NewKV)
		if err != nil {
			return err
		}
		defer s.Close()
		ask := func(string) {}
		if interactive {
			ask = func(part string) {
				fmt.Fprintln(run.Stdout, part)
				run.Stdout.Flush()
			}
		}
		t, err := readTxn(run, ask)
		if err != nil {
			return err
		}
		ctx, cancel := s.Context() // from here on: a person may take as long as they like to type
		defer cancel()
		r, err := s.Txn(ctx).If(t.compares...).Then(t.success...).Else(t.failure...).Commit()
		if err != nil {
			return s.ExplainWrite(err)
		}
		return printer.Txn(r)
	}
	return cmd
}

// txn is a transaction as it was read.
type txn struct {
	compares []clientv3.Cmp
	success  []clientv3.Op
	failure  []clientv3.Op
}

// readTxn reads the three parts from standard input. It calls ask before each.
func readTxn(run *program.Run, ask func(part string)) (t txn, err error) {
	lines := script.NewLines(run.Stdin)
	ask("compares:")
	if t.compares, err = readPart(lines, "compares", parseCompare); err != nil {
		return txn{}, err
	}
	ask("success requests (get, put, del):")
	if t.success, err = readPart(lines, "success requests", parseRequest); err != nil {
		return txn{}, err
	}
	ask("failure requests (get, put, del):")
	t.failure, err = readPart(lines, "failure requests", parseRequest)
	if err == nil && lines.More() {
		return txn{}, exit.Errorf(exit.InvalidInput, "there is more input after the third empty line; nothing was executed").
			Hint("a transaction has three parts, each ended by one empty line")
	}
	return t, err
}

// readPart parses lines up to the next empty one. A part that the end of the input cuts off is an error, so that a
// truncated script never executes.
func readPart[T any](lines *script.Lines, part string, parse func(string) (T, error)) ([]T, error) {
	var items []T
	for {
		line, err := lines.Next()
		if errors.Is(err, io.EOF) {
			f := exit.Errorf(exit.InvalidInput, "%w", err)
			if cause := script.Unended(line); cause != "" {
				f.Hint("%s", cause)
			}
			return nil, f.Hint("the input ends in the %s; each of the three parts, including the last, must end with an empty line", part)
		}
		if err != nil {
			return nil, exit.Errorf(exit.InvalidInput, "%w", err)
		}
		line = strings.TrimSpace(line)
		if line == "" {
			return items, nil
		}
		item, err := parse(line)
		if err != nil {
			return nil, explainLine(err, line)
		}
		items = append(items, item)
	}
}

// explainLine adds to the error of a line which of its characters is not what it looks like.
func explainLine(err error, line string) error {
	var f *exit.Error
	if cause := script.StrangeLetter(line); cause != "" && errors.As(err, &f) {
		f.Hint("%s", cause)
	}
	return err
}
