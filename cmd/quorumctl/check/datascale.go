package check

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// DataLoad is how many keys a server must hold, and from how many clients they come.
type DataLoad struct{ Keys, Clients int }

func newDatascale(run *program.Run, loads Loads) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "datascale [options]",
		Short: "Check how much memory a server needs for its data",
		Long: `Write many keys of one kilobyte each, and print how much the memory use of the first server in --endpoints grew,
according to its /metrics endpoint. The keys are deleted afterwards.`,
		Example: `  quorumctl check datascale
  quorumctl check datascale --load m --auto-compact --auto-defrag`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f.register(cmd.Flags(), "/etcdctl-check-datascale/",
		"workload s, m, l or xl: 10000, 100000, 1000000 or 3000000 keys from 50, 200, 500 or 1000 clients")
	program.CompleteFlag(cmd, "load", loadValues...)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && isFolder(args[0]) { // `check data DIR` is short for this command, as in etcdctl
			return exit.Errorf(exit.BadArgs, "check datascale does not take a directory; nothing was written").
				Hint("to check a data directory for corruption: quorumctl check files %s", shellword.Quote(args[0]))
		}
		if err := program.NoArguments(cmd, args); err != nil {
			return err
		}
		name, err := f.loadName()
		if err != nil {
			return err
		}
		load := loads.Data[name]
		c, err := openCheck(run, cmd, f, load.Clients)
		if err != nil {
			return err
		}
		defer c.close()
		return c.datascale(load)
	}
	return cmd
}

func (c *check) datascale(load DataLoad) error {
	const keySize, valueSize = 512, 512
	before, err := c.serverMemory("before")
	if err != nil {
		return err
	}
	c.printf("Start data scale check for work load [%v key-value pairs, %v bytes per key-value, %v concurrent clients].\n",
		load.Keys, keySize+valueSize, load.Clients)
	bar := c.program.Progress("keys", int64(load.Keys))
	tokens := make(chan struct{}, load.Clients)
	go func() { // ends when all keys are given out, or with the context; write waits for it
		defer close(tokens)
		for range load.Keys {
			select {
			case tokens <- struct{}{}:
			case <-c.stop.Ctx.Done():
				return
			}
		}
	}()
	s := c.write(keySize, valueSize, tokens, func() { bar.Increment() })
	bar.Finish()
	after, memoryErr := c.serverMemory("after")
	revision, err := c.remove()
	switch {
	case err != nil:
		return err
	case c.stop.Ctx.Err() != nil:
		return interrupted(true)
	case memoryErr != nil:
		return memoryErr
	}
	if err := c.tidy(revision); err != nil {
		return err
	}
	if c.printErrors(s) {
		return &exit.Error{Code: exit.Failure}
	}
	c.printf("PASS: Approximate system memory used : %v MB.\n",
		strconv.FormatFloat((after-before)/(1024*1024), 'f', 2, 64))
	return nil
}

// memoryMetric is what the Prometheus client libraries call the memory of a process.
const memoryMetric = "process_resident_memory_bytes"

// serverMemory asks the first endpoint how much memory its process uses.
func (c *check) serverMemory(when string) (float64, error) {
	s := c.clients[0]
	endpoint := s.Endpoints()[0]
	ctx, cancel := s.Context()
	defer cancel()
	memory, err := readMemory(ctx, s, endpoint)
	if err != nil {
		c.printf("FAIL: Could not read %s %s the put operations.\n", memoryMetric, when)
		return 0, exit.Errorf(exit.Failure, "read the metrics of %s: %w", endpoint, err).
			Hint("memory use is read from /metrics on the first endpoint, which must be a client port")
	}
	return memory, nil
}

func readMemory(ctx context.Context, s *connection.Session, endpoint string) (memory float64, err error) {
	err = s.ReadHTTP(ctx, endpoint, "/metrics", func(body io.Reader) error {
		memory, err = findMemory(body)
		return err
	})
	return memory, err
}

func findMemory(metrics io.Reader) (float64, error) {
	lines := bufio.NewScanner(metrics)
	for lines.Scan() {
		if value, ok := strings.CutPrefix(lines.Text(), memoryMetric+" "); ok {
			return strconv.ParseFloat(strings.TrimSpace(value), 64)
		}
	}
	if err := lines.Err(); err != nil {
		return 0, err
	}
	return 0, fmt.Errorf("the metric %s is missing", memoryMetric)
}
