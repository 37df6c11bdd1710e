package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/cli/spelling"
	"github.com/quorumkv/quorumkv/internal/local"
	"github.com/quorumkv/quorumkv/internal/local/control"
	"github.com/quorumkv/quorumkv/internal/zones"
)

func newCluster() *cobra.Command {
	want := shape{Nodes: 3, Port: 2379}
	dir, drills := defaultClusterDir, true
	var zoned zones.Layout
	cmd := &cobra.Command{
		Use:   "cluster [flags]",
		Short: "Start a local cluster of 1, 3 or 5 members for development and testing",
		Long: `cluster starts 1, 3 or 5 quorumkv processes on 127.0.0.1, waits until all members are healthy, and prints their
endpoints and some commands to try. Member i listens for clients on port PORT+10000*(i-1) and for peers on the next port.
Ctrl-C stops all members gracefully. Starting again with the same --data-dir keeps the data.

In another terminal, the shell command ". cluster.quorumkv/env" points quorumctl and etcdctl at the cluster, and sets the
drill token. The commands below break and repair the running cluster.

To resize the cluster, start it again with a different --nodes. New members copy the data and then become voters. When
the cluster shrinks, the last members are removed permanently, one at a time; their directories are kept but not reused.
If a resize is interrupted, run the same command again to complete it.

With --tls, a CA and certificates for the members and for clients are created in the data directory, and the printed
commands configure quorumctl and etcdctl to use them. The certificates are valid for one year. Each start renews those
that are in the last third of their validity period.

--zones and --leader-priority apply to this start only. A new cluster gets as many members as --zones has entries.`,
		Example: `  # Start three members on ports 2379, 12379 and 22379
  quorumkv cluster

  # Start five members on ports 3000, 13000, 23000, 33000 and 43000
  quorumkv cluster --nodes 5 --port 3000 --data-dir five

  # Grow the cluster of the first example to five members
  quorumkv cluster --nodes 5

  # Start a cluster that uses mutual TLS (mTLS)
  quorumkv cluster --tls --data-dir secure

  # Start five members in three zones, and prefer a leader in zone a
  quorumkv cluster --zones a,a,b,b,c --leader-priority a=2,c=0 --data-dir zones

  # In another terminal, cut off the leader, and then reconnect it
  quorumkv cluster cut leader
  quorumkv cluster heal`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				hint := spelling.Suggest(args[0], []string{killAction, startAction, pauseAction, cutAction, healAction}, "%q")
				return usageError{fmt.Errorf("%q is neither a flag nor a command of cluster%s", args[0], hint)}
			}
			flags := cmd.Flags()
			if n := len(zoned.Zones); n > 0 && !flags.Changed("nodes") {
				if want.Nodes = n; n%2 == 0 || n > mostNodes {
					return usageError{fmt.Errorf("--zones must name one zone for each of 1, 3 or 5 members, but names %d", n)}
				}
			}
			if err := cmp.Or(want.validate(), zoned.Check(want.Nodes)); err != nil {
				return usageError{err}
			}
			token := ""
			if drills {
				token = drillToken(dir)
			}
			return runCluster(dir, want, zoned, flags.Changed, token, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.IntVar(&want.Nodes, "nodes", want.Nodes, "number of members: 1, 3 or 5")
	flags.StringVar(&dir, "data-dir", dir, "directory for the members' data, logs and configuration files")
	flags.IntVar(&want.Port, "port", want.Port, "client port of the first member")
	flags.BoolVar(&want.TLS, "tls", want.TLS, "generate certificates and use mutual TLS (mTLS) for all connections")
	flags.StringSliceVar(&zoned.Zones, "zones", nil, "the zone of each member, such as a,a,b,b,c")
	flags.StringVar(&zoned.Priorities, "leader-priority", "", "leader priorities by zone, from 0 to 100, such as a=2,c=0")
	flags.BoolVar(&drills, "enable-drills", drills, "allow drills and cuts, with the token in the file env; if given, the token is also printed")
	cmd.AddCommand(newPlaygroundCommands()...)
	if err := cmd.MarkFlagDirname("data-dir"); err != nil {
		panic(err)
	}
	return cmd
}

// otherPort has the command for another port, since the user may have typed `make run`. A folder keeps the ports of its cluster.
func otherPort(dir string) string {
	command := shellword.Quote(os.Args[0]) + " cluster --port PORT"
	if _, err := os.Stat(filepath.Join(dir, layoutFile)); err != nil {
		return ": " + command
	}
	return " with another --data-dir: " + command + " --data-dir FOLDER"
}

// runCluster runs until it is told to stop. Drills are admitted when there is a token for them.
func runCluster(givenDir string, want shape, zoned zones.Layout, given func(flag string) bool, token string, out io.Writer) error {
	caller := control.Request{Program: os.Args[0], Flags: dirFlag(givenDir)}
	dir, err := filepath.Abs(givenDir)
	if err != nil {
		return fmt.Errorf("find --data-dir: %w", err)
	}
	binary, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the path of this executable: %w", err)
	}
	lock := launcherLock{dir: dir}
	defer lock.release()
	if err := lock.acquire(); err != nil {
		return err
	}
	l, count, err := chooseLayout(dir, want, given)
	if err != nil {
		return err
	}
	if err := zoned.Check(cmp.Or(count, len(l.present()))); err != nil {
		return usageError{fmt.Errorf("%w; to resize the cluster in %s, add --nodes", err, dir)}
	}
	settings := func(i int) map[string]string { return zoned.Settings(i, drillSettings(token)) }
	nodes := l.nodes(nil)
	for i := range nodes {
		nodes[i].Settings = settings(i)
	}
	err = local.AwaitPorts(nodes)
	if errors.Is(err, local.ErrPortTaken) {
		return fmt.Errorf("%w: stop the process that uses it, or choose another --port%s", err, otherPort(dir))
	}
	if err != nil {
		return err
	}
	exits := make(chan local.Exit, len(nodes)+mostNodes) // more may come
	cluster, err := local.New(local.Config{
		Dir: dir, Server: binary, Writer: "quorumkv cluster", Nodes: nodes, TLS: l.TLS, Founded: l.Changed,
		Died: func(e local.Exit) { exits <- e },
	})
	if err != nil {
		return err
	}
	if err := claimFolder(&lock, l, cluster, token); err != nil {
		return errors.Join(err, cluster.Close())
	}
	stop, hurry, restore := stopSignals()
	defer restore()
	// The nodes end with this process, so it must not end, or wait, because of who reads what it says.
	outliveReaders()
	said := newOutput(out, missingText)
	defer finish(said)
	s := &supervisor{
		Cluster: cluster, exits: exits, faults: &playground{Cluster: cluster, token: token, killed: map[*local.Node]bool{}},
		caller: caller, givenDir: givenDir, token: token, showsToken: token != "" && given("enable-drills"), out: display.LineWriter{To: said}, onTerminal: isTerminal(out),
		layout: l, count: count, settings: settings,
		healthLimit: 2 * time.Minute, leaveLimit: 30 * time.Second, minorityLimit: 10 * time.Second, stopLimit: 15 * time.Second,
	}
	if commands, err := control.Listen(dir); err != nil { // some shared folders cannot hold a socket
		fmt.Fprintf(said, "kill, start, pause, cut and heal are unavailable for this directory: %v\n", err)
	} else {
		defer commands.Close()
		s.calls = commands.Calls
	}
	return errors.Join(s.run(stop, hurry), cluster.Close())
}

// drillSettings are what admits drills with a token; none without one.
func drillSettings(token string) map[string]string {
	if token == "" {
		return nil
	}
	return map[string]string{"enable-drills": "true", "drills-token": token}
}

// stopSignals returns a context that ends at the first Ctrl-C (or SIGTERM, or SIGHUP unless nohup had it ignored) and one
// that ends at the next, provided that signalGrace lies between.
func stopSignals() (stop, hurry context.Context, restore func()) {
	stop, cancelStop := context.WithCancel(context.Background())
	hurry, cancelHurry := context.WithCancel(context.Background())
	kinds := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		kinds = append(kinds, syscall.SIGHUP)
	}
	signals := make(chan os.Signal, 2) // the runtime sends; room for the two that count
	signal.Notify(signals, kinds...)
	go func() {
		var first time.Time
		for range signals {
			switch {
			case first.IsZero():
				first = time.Now()
				cancelStop()
			case time.Since(first) >= signalGrace:
				cancelHurry()
			}
		}
	}()
	return stop, hurry, func() {
		signal.Stop(signals)
		close(signals)
		cancelStop()
		cancelHurry()
	}
}
