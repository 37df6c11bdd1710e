package kv

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// getFlags are the flags of get, on the command line and on a line of a transaction. How to print and how to ask
// (valueOnly, stream) has no meaning inside a transaction and is ignored there.
type getFlags struct {
	keys keyRange

	consistency string
	rev, limit  int64
	order       string
	sortBy      string
	keysOnly    bool
	countOnly   bool

	minCreateRev, maxCreateRev int64
	minModRev, maxModRev       int64

	valueOnly bool
	stream    bool
}

// sortOrders and sortTargets are the values of --order and --sort-by, in any case. Empty is the server's default.
var (
	sortOrders = map[string]clientv3.SortOrder{
		"": clientv3.SortNone, "ASCEND": clientv3.SortAscend, "DESCEND": clientv3.SortDescend,
	}
	sortTargets = map[string]clientv3.SortTarget{
		"": clientv3.SortByKey, "KEY": clientv3.SortByKey, "VERSION": clientv3.SortByVersion,
		"CREATE": clientv3.SortByCreateRevision, "MODIFY": clientv3.SortByModRevision, "VALUE": clientv3.SortByValue,
	}
)

func (f *getFlags) register(fs *pflag.FlagSet) {
	fs.BoolVar(&f.keys.prefix, "prefix", false, "get all keys with the prefix <key>")
	fs.BoolVar(&f.keys.fromKey, "from-key", false, "get all keys that are greater than or equal to <key> in byte order")
	fs.StringVar(&f.consistency, "consistency", "l", connection.ConsistencyUsage)
	fs.Int64Var(&f.rev, "rev", 0, "read at this revision (0: the latest)")
	fs.Int64Var(&f.limit, "limit", 0, "maximum number of keys to return (0: no limit)")
	fs.StringVar(&f.order, "order", "", "sort order: ASCEND or DESCEND (empty: ascending)")
	fs.StringVar(&f.sortBy, "sort-by", "", "sort target: CREATE, KEY, MODIFY, VALUE or VERSION (empty: KEY)")
	fs.BoolVar(&f.keysOnly, "keys-only", false, "return only the keys, without values")
	fs.BoolVar(&f.countOnly, "count-only", false, "return only the number of keys (requires -w fields)")
	fs.Int64Var(&f.minCreateRev, "min-create-rev", 0, "return only keys created at this revision or later")
	fs.Int64Var(&f.maxCreateRev, "max-create-rev", 0, "return only keys created at this revision or earlier")
	fs.Int64Var(&f.minModRev, "min-mod-rev", 0, "return only keys last modified at this revision or later")
	fs.Int64Var(&f.maxModRev, "max-mod-rev", 0, "return only keys last modified at this revision or earlier")
	fs.BoolVar(&f.valueOnly, "print-value-only", false, "print only the values, without keys (requires -w simple)")
	fs.BoolVar(&f.stream, "stream", false, "stream the response in chunks, for very large ranges (requires server version 3.7 or newer)")
}

func newGet(run *program.Run) *cobra.Command {
	var f getFlags
	cmd := &cobra.Command{
		Use:   "get [options] <key> [range_end]",
		Short: "Read a key or a range of keys",
		Long: "Read a key or a range of keys.\n\nWith a range end, the keys from <key> up to but not including " +
			"<range_end> are read.",
		Example: `  quorumctl get greeting
  quorumctl get greeting --print-value-only
  quorumctl get users/ --prefix --keys-only
  quorumctl get "" --prefix --count-only -w fields
  quorumctl get a m --limit 10 --sort-by MODIFY --order DESCEND
  quorumctl get greeting --rev 42 -w json
  quorumctl get greeting --consistency s`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f.register(cmd.Flags())
	program.CompleteFlag(cmd, "consistency", "l", "s")
	program.CompleteFlag(cmd, "order", "ASCEND", "DESCEND")
	program.CompleteFlag(cmd, "sort-by", "CREATE", "KEY", "MODIFY", "VALUE", "VERSION")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		key, opts, err := f.request(args)
		if err != nil {
			return err
		}
		printer, settings, err := connection.Prepare(run, cmd, f.printer)
		if err != nil {
			return err
		}
		if clientv3.OpGet(key, opts...).IsSerializable() {
			settings = settings.Inspecting() // an operator must be able to read the data of a member that has no quorum
		}
		var trailer metadata.MD
		s, failure := settings.Open(settings.Spec.Endpoints, grpc.WithDefaultCallOptions(grpc.Trailer(&trailer)))
		if failure != nil {
			return failure
		}
		defer s.Close()
		r, err := f.send(s, key, opts)
		if err != nil {
			return s.Explain(err)
		}
		for _, warning := range apiext.Warnings(trailer) {
			run.Warnf("%s", warning)
		}
		return printer.Get(r)
	}
	return cmd
}

func (f *getFlags) send(s *connection.Session, key string, opts []clientv3.OpOption) (*clientv3.GetResponse, error) {
	ctx, cancel := s.Context()
	defer cancel()
	if !f.stream {
		return s.Get(ctx, key, opts...)
	}
	pieces, err := s.GetStream(ctx, key, opts...)
	if err != nil {
		return nil, err
	}
	return clientv3.GetStreamToGetResponse(pieces)
}

// printer refuses the formats that cannot honour the flags.
func (f *getFlags) printer(c output.Config) (output.KV, error) {
	if _, err := output.NewKV(c); err != nil {
		return nil, err
	}
	if f.countOnly && c.Format != "fields" {
		return nil, exit.Errorf(exit.BadArgs, "--count-only is only for `--write-out=fields`").Hint("add -w fields")
	}
	if f.valueOnly && c.Format != "simple" {
		return nil, exit.Errorf(exit.BadArgs, "print-value-only is only for `--write-out=simple`").Hint("omit -w %s", c.Format)
	}
	c.ValueOnly = f.valueOnly
	return output.NewKV(c)
}

// request checks the flags and arguments and makes the request of them.
func (f *getFlags) request(args []string) (key string, opts []clientv3.OpOption, err error) {
	if len(args) == 0 {
		return "", nil, exit.Errorf(exit.BadArgs, "get command needs one argument as key and an optional argument as range_end").
			Hint("for example: quorumctl get greeting; for every key: quorumctl get \"\" --prefix")
	}
	if len(args) > 2 {
		return "", nil, exit.Errorf(exit.BadArgs, "get takes a key and a range end, not %d arguments", len(args)).
			Hint("several keys need one get each, or a txn; quote a key that contains spaces")
	}
	if f.keysOnly && f.countOnly {
		return "", nil, exit.Errorf(exit.BadArgs, "`--keys-only` and `--count-only` cannot be set at the same time, choose one")
	}
	key, opts, err = f.keys.request(args)
	if err != nil {
		return "", nil, err
	}
	serializable, err := connection.ParseConsistency(f.consistency)
	if err != nil {
		return "", nil, err
	}
	if serializable {
		opts = append(opts, clientv3.WithSerializable())
	}
	order, ok := sortOrders[strings.ToUpper(f.order)]
	if !ok {
		return "", nil, exit.BadValue("bad sort order "+f.order, "order", f.order, "ASCEND, DESCEND")
	}
	target, ok := sortTargets[strings.ToUpper(f.sortBy)]
	if !ok {
		return "", nil, exit.BadValue("bad sort target "+f.sortBy, "sort-by", f.sortBy, "CREATE, KEY, MODIFY, VALUE, VERSION")
	}
	opts = append(opts, clientv3.WithSort(target, order), clientv3.WithLimit(f.limit))
	if f.rev > 0 {
		opts = append(opts, clientv3.WithRev(f.rev))
	}
	if f.keysOnly {
		opts = append(opts, clientv3.WithKeysOnly())
	}
	if f.countOnly {
		opts = append(opts, clientv3.WithCountOnly())
	}
	filters, err := f.filters()
	return key, append(opts, filters...), err
}

func (f *getFlags) filters() ([]clientv3.OpOption, error) {
	if f.maxCreateRev > 0 && f.minCreateRev > f.maxCreateRev {
		return nil, emptyFilter("Create", "create", f.minCreateRev, f.maxCreateRev)
	}
	if f.maxModRev > 0 && f.minModRev > f.maxModRev {
		return nil, emptyFilter("Mod", "mod", f.minModRev, f.maxModRev)
	}
	var opts []clientv3.OpOption
	for _, filter := range []struct {
		rev    int64
		option func(int64) clientv3.OpOption
	}{
		{f.minCreateRev, clientv3.WithMinCreateRev},
		{f.maxCreateRev, clientv3.WithMaxCreateRev},
		{f.minModRev, clientv3.WithMinModRev},
		{f.maxModRev, clientv3.WithMaxModRev},
	} {
		if filter.rev > 0 {
			opts = append(opts, filter.option(filter.rev))
		}
	}
	return opts, nil
}

func emptyFilter(name, flag string, low, high int64) error {
	return exit.Errorf(exit.BadFeature, "getMin%sRev(=%d) > getMax%sRev(=%d)", name, low, name, high).
		Hint("no key can match: --min-%s-rev %d is above --max-%s-rev %d", flag, low, flag, high)
}
