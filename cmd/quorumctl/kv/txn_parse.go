package kv

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/script"
)

var compareOperators = []string{"=", "!=", "<", ">"}

// compareTargets maps the names of a compare's left side to their long form.
var compareTargets = map[string]string{
	"val": "value", "value": "value", "ver": "version", "version": "version", "c": "create", "create": "create",
	"m": "mod", "mod": "mod", "lease": "lease",
}

// parseCompare reads a line such as  mod("greeting") > "0" .
func parseCompare(line string) (clientv3.Cmp, error) {
	var none clientv3.Cmp
	target, rest, ok := strings.Cut(line, "(")
	if !ok {
		return none, malformed("malformed comparison: %s", line)
	}
	var key, operator, value string
	if n, err := fmt.Sscanf(rest, "%q) %s %q", &key, &operator, &value); n != 3 {
		return none, malformed("malformed comparison: %s; got %s(%q) %s %q", line, target, key, operator, value)
	} else if err != nil {
		return none, malformed("malformed comparison: %s (%w)", line, err)
	}
	var more string
	if n, _ := fmt.Sscanf(rest, "%q) %s %q %s", &key, &operator, &value, &more); n == 4 {
		return none, malformed("malformed comparison: %s (%q follows its value)", line, more).
			Hint("write one comparison per line; all must be true")
	}
	long, ok := compareTargets[target]
	if !ok {
		return none, malformed("malformed comparison: %s (unknown target %s)", line, target).
			Hint("the targets are: value, version, create, mod, lease")
	}
	if !slices.Contains(compareOperators, operator) {
		return none, malformed("malformed comparison: %s (unknown operator %s)", line, operator).
			Hint("the operators are: %s", strings.Join(compareOperators, " "))
	}
	if long == "value" {
		return clientv3.Compare(clientv3.Value(key), operator, value), nil
	}
	base, allowed := 10, "a whole number"
	if long == "lease" {
		base, allowed = 16, "a hexadecimal lease ID"
	}
	number, err := strconv.ParseInt(value, base, 64)
	if err != nil {
		return none, exit.Errorf(exit.InvalidInput, "invalid txn compare request: %s", line).
			Hint("%s is compared with %q; allowed: %s", long, value, allowed)
	}
	switch long {
	case "version":
		return clientv3.Compare(clientv3.Version(key), operator, number), nil
	case "create":
		return clientv3.Compare(clientv3.CreateRevision(key), operator, number), nil
	case "mod":
		return clientv3.Compare(clientv3.ModRevision(key), operator, number), nil
	default:
		return clientv3.Compare(clientv3.LeaseValue(key), operator, number), nil
	}
}

func malformed(format string, args ...any) *exit.Error {
	return exit.Errorf(exit.InvalidInput, format, args...).Hint(`a comparison looks like this: mod("key") > "0"`)
}

// parseRequest reads a line that is a put, get or del command. As on the command line, an abbreviation of the
// command's name will do.
func parseRequest(line string) (clientv3.Op, error) {
	words, err := script.Words(line)
	if err != nil {
		return clientv3.Op{}, err
	}
	if len(words) < 2 {
		return clientv3.Op{}, exit.Errorf(exit.InvalidInput, "invalid txn compare request: %s", line).Hint(requestHint)
	}
	fs := pflag.NewFlagSet(words[0], pflag.ContinueOnError)
	fs.SetOutput(io.Discard)
	fs.Usage = func() {}
	var request func(args []string) (clientv3.Op, error)
	switch {
	case strings.HasPrefix("put", words[0]):
		f := putFlags{command: "put"}
		f.register(fs)
		request = func(args []string) (clientv3.Op, error) {
			// The rest of standard input is the rest of the transaction, never a value.
			key, value, opts, err := f.request(args, strings.NewReader(""))
			if err != nil {
				return clientv3.Op{}, err
			}
			return clientv3.OpPut(key, value, opts...), nil
		}
	case strings.HasPrefix("get", words[0]):
		var f getFlags
		f.register(fs)
		request = func(args []string) (clientv3.Op, error) {
			key, opts, err := f.request(args)
			if err != nil {
				return clientv3.Op{}, err
			}
			return clientv3.OpGet(key, opts...), nil
		}
	case strings.HasPrefix("del", words[0]):
		var f delFlags
		f.register(fs)
		request = func(args []string) (clientv3.Op, error) {
			key, opts, err := f.request(args)
			if err != nil {
				return clientv3.Op{}, err
			}
			return clientv3.OpDelete(key, opts...), nil
		}
	default:
		return clientv3.Op{}, exit.Errorf(exit.InvalidInput, "invalid txn request: %s", line).Hint(requestHint)
	}
	if err := fs.Parse(words[1:]); errors.Is(err, pflag.ErrHelp) {
		return clientv3.Op{}, exit.Errorf(exit.InvalidInput, "invalid txn request: %s", line).
			Hint("outside of a transaction, `quorumctl %s --help` explains the flags", words[0])
	} else if err != nil {
		return clientv3.Op{}, exit.Errorf(exit.InvalidInput, "invalid txn request: %s", line).Hint("%v", err)
	}
	return request(fs.Args())
}

const requestHint = "a request is a put, get or del command line, for example: put greeting \"hello\""
