package kv

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const watchHelp = `Watch a key or a range of keys, and print every change as it happens.

With a range end, the keys from <key> up to but not including <range_end> are watched. The environment variables
QUORUMCTL_WATCH_KEY and QUORUMCTL_WATCH_RANGE_END (or ETCDCTL_...) can replace the two arguments.

A command after -- is run once for each change, in order, with these environment variables:
  ETCD_WATCH_REVISION     the revision of the store
  ETCD_WATCH_EVENT_TYPE   "PUT" or "DELETE"
  ETCD_WATCH_KEY          the key
  ETCD_WATCH_VALUE        the value
The last three are double-quoted, with Go's escapes. If the command fails, the watch fails too.

With -i, requests are read from standard input. A line "watch [options] <key> [range_end] [-- command]" adds a
watch. A line "progress" requests a progress notification, which reports the revision up to which all events were
delivered.`

// watchFlags are the flags of watch, on the command line and on a line of interactive input.
type watchFlags struct {
	prefix         bool
	rev            int64
	prevKV         bool
	progressNotify bool
	interactive    bool // means nothing on a line of interactive input
}

func (f *watchFlags) register(fs *pflag.FlagSet) {
	fs.BoolVar(&f.prefix, "prefix", false, "watch all keys with the prefix <key>")
	fs.Int64Var(&f.rev, "rev", 0, "start watching at this revision, which may be in the past (0: only new changes)")
	fs.BoolVar(&f.prevKV, "prev-kv", false, "also print the key and value before the change")
	fs.BoolVar(&f.progressNotify, "progress-notify", false,
		"also print periodic progress notifications with the revision that the watch has reached")
	fs.BoolVarP(&f.interactive, "interactive", "i", false, "read watch requests from standard input")
}

func newWatch(run *program.Run) *cobra.Command {
	var f watchFlags
	cmd := &cobra.Command{
		Use:   "watch [options] [key] [range_end] [-- command [argument...]]",
		Short: "Watch a key or a range of keys for changes",
		Long:  watchHelp,
		Example: `  quorumctl watch greeting
  quorumctl watch users/ --prefix --prev-kv
  quorumctl watch a m --rev 40 -w json
  quorumctl watch config -- sh -c 'echo "$ETCD_WATCH_EVENT_TYPE of $ETCD_WATCH_KEY"'
  quorumctl watch -i <<'EOF'
  watch greeting
  watch users/ --prefix --rev 42
  progress
  EOF`,
		ValidArgsFunction: completeProgram,
	}
	f.register(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		env, err := readEnviron(run)
		if err != nil {
			return err
		}
		if f.interactive {
			if len(args) > 0 || f != (watchFlags{interactive: true}) {
				return exit.Errorf(exit.BadArgs, "watch --interactive takes its keys and their flags from standard input").
					Hint("omit --interactive, or enter them as a line, such as: watch users/ --prefix")
			}
			w, err := newWatcher(run, cmd)
			if err != nil {
				return err
			}
			defer w.close()
			return w.interact(run.Stdin, env)
		}
		words := watchWords{keys: args}
		if dash := cmd.ArgsLenAtDash(); dash >= 0 {
			words = watchWords{keys: args[:dash], separator: true, command: args[dash:]}
		}
		request, err := f.request(words, env)
		if err != nil {
			return err
		}
		w, err := newWatcher(run, cmd)
		if err != nil {
			return err
		}
		defer w.close()
		last, err := w.follow(request, w.open(request))
		if err != nil {
			return err
		}
		return w.ended(last)
	}
	return cmd
}

// watcher prints what the watches of one client deliver.
type watcher struct {
	program *program.Run
	session *connection.Session
	ctx     context.Context // of all watches; ends with the watcher
	cancel  context.CancelFunc

	mu      sync.Mutex   // held while standard output or error is written to
	printer output.Watch // under mu
	closed  bool         // under mu; nothing is printed after it
}

func newWatcher(run *program.Run, cmd *cobra.Command) (*watcher, error) {
	printer, s, err := connection.Open(run, cmd, output.NewWatch)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(context.Background()))
	w := &watcher{program: run, session: s, printer: printer, ctx: ctx, cancel: cancel}
	go s.ReportOutages(ctx, func(reasons []string) {
		w.complain("Warning: the watch has no connection and keeps retrying\nHint: %s", strings.Join(reasons, "\nHint: "))
	})
	return w, nil
}

// close ends the watches. Nothing is printed after it, even if a watch still delivers a change.
func (w *watcher) close() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.cancel()
	w.session.Close()
}

// open returns when the server knows of the watch.
func (w *watcher) open(r watchRequest) clientv3.WatchChan {
	return w.session.Watch(w.ctx, r.key, r.opts...)
}

// follow prints a watch until the server ends it, and returns the server's last response; or, when it cannot go on, why.
func (w *watcher) follow(r watchRequest, responses clientv3.WatchChan) (last clientv3.WatchResponse, err error) {
	for last = range responses {
		if err := w.print(&last); err != nil {
			return last, err
		}
		for _, ev := range last.Events {
			if err := w.execute(r.command, last.Header.GetRevision(), ev); err != nil {
				return last, err
			}
		}
	}
	return last, nil
}

// ended explains why the server ended a watch.
func (w *watcher) ended(last clientv3.WatchResponse) *exit.Error {
	f := exit.Errorf(exit.Interrupted, "watch is canceled by the server")
	switch err := last.Err(); {
	case last.CompactRevision != 0:
		f.Hint("older revisions have been compacted; start with --rev %d or later", last.CompactRevision)
	case strings.Contains(last.CancelReason, "range is empty"):
		f.Hint("no key can match: the range end must sort after the key in byte order")
	case err != nil:
		f.Hints = w.session.Explain(err).Hints
	default: // etcd's client drops the reason when the server cancels a running watch
		f.Hint("the server log may have the reason, such as a revision that exceeds the member's memory limit")
	}
	return f
}

func (w *watcher) print(response *clientv3.WatchResponse) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil
	}
	if response.Canceled {
		fmt.Fprintf(w.program.Stderr, "watch was canceled (%v)\n", response.Err())
	}
	if response.IsProgressNotify() {
		fmt.Fprintf(w.program.Stdout, "progress notify: %d\n", response.Header.GetRevision())
	}
	if err := w.printer.Watch(response); err != nil {
		return err
	}
	return w.program.Stdout.Flush()
}

// execute runs the command of a watch, if it has one, for one change.
func (w *watcher) execute(command []string, revision int64, ev *clientv3.Event) error {
	if len(command) == 0 {
		return nil
	}
	cmd := w.program.Subprocess(command,
		fmt.Sprintf("ETCD_WATCH_REVISION=%d", revision),
		fmt.Sprintf("ETCD_WATCH_EVENT_TYPE=%q", ev.GetType()),
		fmt.Sprintf("ETCD_WATCH_KEY=%q", ev.GetKv().GetKey()),
		fmt.Sprintf("ETCD_WATCH_VALUE=%q", ev.GetKv().GetValue()))
	if err := cmd.Run(); err != nil {
		w.complain("command %q error (%v)", command, err)
		return &exit.Error{Code: exit.Failure}
	}
	return nil
}

// completeProgram offers the names of files for a command after --, and nothing for keys.
func completeProgram(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	if cmd.ArgsLenAtDash() >= 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}
