package check

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/time/rate"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// PerfLoad is how many writes a second a cluster must bear, and from how many clients.
type PerfLoad struct{ Rate, Clients int }

// What a cluster must do to pass.
const (
	perfShare     = 0.9 // of the load's rate
	perfSlowest   = 0.5 // seconds, the slowest request
	perfDeviation = 0.1 // seconds, the standard deviation
)

func newPerf(run *program.Run, loads Loads) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "perf [options]",
		Short: "Check the write throughput and latency of a cluster",
		Long: `Write small values for one minute and check that the cluster keeps up: it must complete at least 90% of the
workload's writes, and no write may take more than half a second. The keys are deleted afterwards.`,
		Example: `  quorumctl check perf
  quorumctl check perf --load m --auto-compact`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f.register(cmd.Flags(), "/etcdctl-check-perf/",
		"workload s, m, l or xl: 150, 1000, 8000 or 15000 writes per second from 50, 200, 500 or 1000 clients")
	program.CompleteFlag(cmd, "load", loadValues...)
	cmd.Args = program.NoArguments
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		name, err := f.loadName()
		if err != nil {
			return err
		}
		load := loads.Perf[name]
		c, err := openCheck(run, cmd, f, load.Clients)
		if err != nil {
			return err
		}
		defer c.close()
		return c.perf(load, loads.PerfDuration)
	}
	return cmd
}

func (c *check) perf(load PerfLoad, duration time.Duration) error {
	const keySize, valueSize = 256, 1024
	ctx, cancel := context.WithTimeout(c.stop.Ctx, duration)
	defer cancel()
	tokens := make(chan struct{}, load.Clients)
	go c.pace(ctx, load.Rate, duration, tokens) // ends with the context; write waits for it
	s := c.write(keySize, valueSize, tokens, func() {})
	revision, err := c.remove()
	if err != nil {
		c.printf("FAIL: Cleanup failed during key deletion: ERROR(%v)\n", err)
	}
	if c.stop.Ctx.Err() != nil {
		return interrupted(err == nil)
	}
	if err := c.tidy(revision); err != nil {
		return err
	}
	passed, cleanedUp := c.judge(s, load.Rate), err == nil
	if passed && cleanedUp {
		c.printf("PASS\n")
		return nil
	}
	c.printf("FAIL\n")
	return &exit.Error{Code: exit.Failure}
}

// pace hands out tokens at a rate until ctx ends, and closes them. Time in which no client takes one is lost, except the
// hundredth of a second by which a timer may be late.
func (c *check) pace(ctx context.Context, perSecond int, duration time.Duration, tokens chan<- struct{}) {
	defer close(tokens)
	bar := c.program.Progress("seconds", int64(duration.Seconds()))
	defer bar.Finish()
	start := time.Now()
	limit := rate.NewLimiter(rate.Limit(perSecond), max(1, perSecond/100))
	for limit.Wait(ctx) == nil {
		select {
		case tokens <- struct{}{}:
		case <-ctx.Done():
		}
		bar.SetCurrent(int64(time.Since(start).Seconds()))
	}
	bar.SetCurrent(int64(time.Since(start).Round(time.Second).Seconds()))
}

// judge prints the result, point by point, and says whether the cluster has passed.
func (c *check) judge(s *samples, perSecond int) bool {
	ok := !c.printErrors(s)
	point := func(passed bool, good, bad string, value any) {
		if !passed {
			ok, good = false, bad
		}
		c.printf(good+"\n", value)
	}
	point(s.rate()/float64(perSecond) > perfShare,
		"PASS: Throughput is %d writes/s", "FAIL: Throughput too low: %d writes/s", int(s.rate())+1)
	point(s.slowest() <= perfSlowest,
		"PASS: Slowest request took %fs", "Slowest request took too long: %fs", s.slowest())
	point(s.deviation() <= perfDeviation,
		"PASS: Stddev is %fs", "Stddev too high: %fs", s.deviation())
	return ok
}
