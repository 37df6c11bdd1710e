package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"time"
)

// seedTimeout is far more than a seed takes. A process that needs longer hangs.
const seedTimeout = 2 * time.Minute

// nondeterministic starts the violation that the simulator reports when two runs of a seed differ.
const nondeterministic = "two runs differ"

// seedSearch runs simulator seeds until one fails. Each seed has its own process, because a bug may cause a panic. Seeds start in order
// and always run to their end, so the result does not depend on the number of processes.
type seedSearch struct {
	edited, unedited string // the simulator with and without the bug
	likely, last     uint64 // likely is tried first, unless it is 0

	mu        sync.Mutex
	started   uint64
	lowest    *seedFailure
	unrelated []seedFailure // failures that the bug did not cause
	err       error
}

type seedFailure struct {
	seed uint64
	text string
}

// run returns the likely seed or else the lowest seed that fails because of the bug, or nil.
func (s *seedSearch) run(ctx context.Context, procs int) (*seedFailure, error) {
	if s.likely > 0 {
		s.record(s.try(ctx, s.likely))
	}
	var wg sync.WaitGroup
	for range procs {
		wg.Go(func() {
			for seed, ok := s.next(); ok; seed, ok = s.next() {
				s.record(s.try(ctx, seed))
			}
		})
	}
	wg.Wait()
	return s.lowest, s.err
}

func (s *seedSearch) next() (seed uint64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lowest != nil || s.err != nil || s.started == s.last {
		return 0, false
	}
	s.started++
	return s.started, true
}

// try runs a seed with the bug and, if that fails, without it. A failure that also occurs without the bug is unrelated. So is
// nondeterminism: that is an intermittent fault of the simulator, which one passing run does not rule out.
func (s *seedSearch) try(ctx context.Context, seed uint64) (found, unrelated *seedFailure, err error) {
	if found, err = runSeed(ctx, s.edited, seed); found == nil || err != nil {
		return nil, nil, err
	}
	if strings.HasPrefix(found.text, nondeterministic) {
		return nil, found, nil
	}
	if unrelated, err = runSeed(ctx, s.unedited, seed); unrelated != nil || err != nil {
		return nil, unrelated, err
	}
	return found, nil, nil
}

func (s *seedSearch) record(found, unrelated *seedFailure, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = cmp.Or(s.err, err)
	if unrelated != nil {
		s.unrelated = append(s.unrelated, *unrelated)
	}
	if found != nil && (s.lowest == nil || found.seed < s.lowest.seed) {
		s.lowest = found
	}
}

// runSeed runs the simulator on a seed, and returns nil if the seed passes.
func runSeed(ctx context.Context, binary string, seed uint64) (*seedFailure, error) {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, binary, "-shorten=false", "-seed", fmt.Sprint(seed))
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if err == nil {
		return nil, nil
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("seed %d did not finish within %v", seed, seedTimeout)
	}
	var exit *exec.ExitError
	text := failureText(stdout.String(), stderr.String())
	if text == "" || !errors.As(err, &exit) {
		return nil, fmt.Errorf("seed %d: %w: %s", seed, err, strings.TrimSpace(stderr.String()))
	}
	return &seedFailure{seed: seed, text: text}, nil
}

// failureText finds the violation or the panic in the simulator's output.
func failureText(stdout, stderr string) string {
	for line := range strings.Lines(stdout) {
		if _, text, ok := strings.Cut(line, ": VIOLATION "); ok {
			return strings.TrimSpace(text)
		}
	}
	for line := range strings.Lines(stderr) {
		for _, prefix := range []string{"panic: ", "fatal error: "} {
			if text, ok := strings.CutPrefix(line, prefix); ok {
				return "PANIC " + strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(text), "[recovered, repanicked]"))
			}
		}
	}
	return ""
}
