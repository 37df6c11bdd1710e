// Package check has the command check: check perf and check datascale put load on a cluster, check files looks for damage in a
// data directory.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package check

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// New returns the command check and those below it.
func New(run *program.Run, loads Loads) *cobra.Command {
	cmd := program.Group(&cobra.Command{
		Use:   "check",
		Short: "Check a cluster's performance, or a member's data directory",
		Long: "Check the performance or memory use of a cluster by writing temporary keys, or check the data directory of a stopped\n" +
			"member for corruption.\n\n" +
			"If DIR is a directory, `quorumctl check DIR` is short for `quorumctl check files DIR`.",
		Example: `  quorumctl check perf
  quorumctl check n1.quorumkv`,
	}, newPerf(run, loads), newDatascale(run, loads), newFiles(run), newBbolt(run))
	orUnknown := cmd.RunE
	inFolder := datadir.Command(func(cmd *cobra.Command, args []string) error { return checkFiles(run, cmd, args[0]) })
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 && isFolder(args[0]) {
			return inFolder(cmd, args)
		}
		return orUnknown(cmd, args)
	}
	return cmd
}

// flags are the flags of check perf and check datascale.
type flags struct {
	load        string
	prefix      string
	autoCompact bool
	autoDefrag  bool
}

func (f *flags) register(fs *pflag.FlagSet, prefix, loads string) {
	fs.StringVar(&f.load, "load", "s", loads)
	fs.StringVar(&f.prefix, "prefix", prefix, "prefix of the temporary keys; no existing key may have it")
	fs.BoolVar(&f.autoCompact, "auto-compact", false, "compact the history of all keys after the check")
	fs.BoolVar(&f.autoDefrag, "auto-defrag", false,
		"defragment every server in --endpoints after the check")
}

// loadNames maps the values of --load to the short one.
var loadNames = map[string]string{
	"s": "s", "small": "s", "m": "m", "medium": "m", "l": "l", "large": "l", "xl": "xl", "xLarge": "xl",
}

// loadValues are what a shell offers for --load.
var loadValues = []string{"small", "medium", "large", "xLarge"}

func (f *flags) loadName() (string, error) {
	name, ok := loadNames[f.load]
	if !ok {
		return "", exit.BadValue("unknown load option "+f.load, "load", f.load, "s, m, l, xl (or small, medium, large, xLarge)")
	}
	return name, nil
}

// check is a load on the cluster: the clients that write, and the keys to delete afterwards.
type check struct {
	program *program.Run
	flags   flags
	clients []*connection.Session
	stop    *program.StopSignal
}

// openCheck makes the clients, each with a connection of its own, and makes sure that no key has the prefix of the check.
func openCheck(run *program.Run, cmd *cobra.Command, f flags, clients int) (*check, error) {
	_, s, err := connection.Prepare(run, cmd, output.NewText)
	if err != nil {
		return nil, err
	}
	c := &check{program: run, flags: f, stop: run.UntilSignal()}
	for range clients {
		client, failed := s.Open(s.Spec.Endpoints)
		if failed != nil {
			c.close()
			return nil, failed
		}
		c.clients = append(c.clients, client)
	}
	if err := c.expectNoKeys(cmd); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *check) expectNoKeys(cmd *cobra.Command) error {
	ctx, cancel := c.clients[0].Context()
	defer cancel()
	r, err := c.clients[0].Get(ctx, c.flags.prefix, clientv3.WithPrefix(), clientv3.WithLimit(1))
	if err != nil {
		return c.clients[0].Explain(err)
	}
	if len(r.Kvs) > 0 {
		return exit.Errorf(exit.InvalidInput, "prefix %q has keys", c.flags.prefix).
			Hint("choose another --prefix, or delete them: %s del --prefix -- %s", program.Invocation(cmd), shellword.Quote(c.flags.prefix))
	}
	return nil
}

func (c *check) close() {
	c.stop.Release()
	for _, client := range c.clients {
		client.Close()
	}
}

// write lets all clients write values of the given size under keys of the given size, one per token, until tokens is
// closed. It calls written after each.
func (c *check) write(keySize, valueSize int, tokens <-chan struct{}, written func()) *samples {
	s := newSamples()
	value := string(make([]byte, valueSize))
	var writers sync.WaitGroup
	for _, client := range c.clients {
		writers.Go(func() {
			key := make([]byte, keySize)
			for range tokens {
				rand.Read(key[:8])
				ctx, cancel := client.Context()
				start := time.Now()
				_, err := client.Put(ctx, c.flags.prefix+string(key), value)
				s.add(time.Since(start), err)
				cancel()
				written()
			}
		})
	}
	writers.Wait()
	s.finish()
	return s
}

// cleanupTimeout bounds each request that cleans up: all of the keys go at once.
const cleanupTimeout = 30 * time.Second

// remove deletes the keys of the check and returns the revision of that.
func (c *check) remove() (int64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	r, err := c.clients[0].Delete(ctx, c.flags.prefix, clientv3.WithPrefix())
	if err != nil {
		return 0, c.clients[0].Explain(err)
	}
	return r.Header.Revision, nil
}

// tidy compacts and defragments, if the flags say so.
func (c *check) tidy(revision int64) error {
	if c.flags.autoCompact && revision > 0 {
		if err := c.compact(revision); err != nil {
			return err
		}
	}
	if c.flags.autoDefrag {
		for _, endpoint := range c.clients[0].Endpoints() {
			if err := c.defragment(endpoint); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *check) compact(revision int64) error {
	c.printf("Compacting with revision %d\n", revision)
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	if _, err := c.clients[0].Compact(ctx, revision, clientv3.WithCompactPhysical()); err != nil {
		return c.clients[0].Explain(err)
	}
	c.printf("Compacted with revision %d\n", revision)
	return nil
}

func (c *check) defragment(endpoint string) error {
	c.printf("Defragmenting %q\n", endpoint)
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	if _, err := c.clients[0].Defragment(ctx, endpoint); err != nil {
		return c.clients[0].Explain(err)
	}
	c.printf("Defragmented %q\n", endpoint)
	return nil
}

// printf prints at once, because a check takes long.
func (c *check) printf(format string, args ...any) {
	fmt.Fprintf(c.program.Stdout, format, args...)
	c.program.Stdout.Flush()
}

// printErrors reports the requests that failed, and whether there were any.
func (c *check) printErrors(s *samples) bool {
	if len(s.errors) == 0 {
		return false
	}
	c.printf("FAIL: too many errors\n")
	for _, text := range slices.Sorted(maps.Keys(s.errors)) {
		c.printf("FAIL: ERROR(%v) -> %d\n", text, s.errors[text])
	}
	return true
}

// interrupted is how a check ends that a signal stopped, after it has tried to clean up.
func interrupted(clean bool) error {
	f := exit.Errorf(exit.Interrupted, "interrupted")
	if clean {
		return f.Hint("the check has no result; its temporary keys were deleted")
	}
	return f.Hint("the check has no result; its temporary keys could not be deleted")
}
