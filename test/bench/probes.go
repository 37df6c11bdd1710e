package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"
)

// The probes measure the machine. They run in a child process, which shares neither the clients' Go runtime nor the members' disk limits.
// The child is this program with probeVariable set. It prints one byte when it runs, and a probeLog as JSON when its stdin is closed.

// probeVariable names the file to sync. An empty value turns the fsync probe off.
const probeVariable = "QUORUMKV_BENCH_PROBE"

const (
	sleepInterval = 10 * time.Millisecond
	syncInterval  = stallLatency / 2 // so that an fsync begins during every stall
)

// period is an interval of wall-clock time.
type period struct {
	Start  time.Time
	Length time.Duration
}

func periodSince(start time.Time) period { return period{start, time.Since(start)} }

func (p period) end() time.Time { return p.Start.Add(p.Length) }

func (p period) overlaps(q period) bool { return p.Start.Before(q.end()) && q.Start.Before(p.end()) }

// longestDuring returns the longest of the periods that overlap p, or the zero period.
func longestDuring(all []period, p period) (longest period) {
	for _, q := range all {
		if q.overlaps(p) && q.Length > longest.Length {
			longest = q
		}
	}
	return longest
}

// probeLog is what the probes have measured.
type probeLog struct {
	Oversleeps []period // from the time at which the wakeup was due
	Syncs      []period
	Steals     counterLog // in seconds
	Reclaims   counterLog // in bytes
}

// startProbes starts the child process. stop ends it, and may be called repeatedly.
func startProbes(file string) (stop func() (probeLog, error), err error) {
	cmd := exec.Command("/proc/self/exe")
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = append(os.Environ(), probeVariable+"="+file), &stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	stop = sync.OnceValues(func() (log probeLog, err error) {
		in.Close()
		err = json.NewDecoder(out).Decode(&log)
		if exit := cmd.Wait(); exit != nil {
			err = fmt.Errorf("%w: %s", exit, &stderr)
		}
		return log, err
	})
	if _, err = out.Read(make([]byte, 1)); err != nil {
		_, err = stop()
	}
	return stop, err
}

// runProbesIfChild runs the probes and exits if this process was started by startProbes.
func runProbesIfChild() {
	file, child := os.LookupEnv(probeVariable)
	if !child {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	var log probeLog
	var syncErr, stealErr, reclaimErr error
	var running sync.WaitGroup
	running.Go(func() { log.Oversleeps = probeSleeps(ctx) })
	running.Go(func() { log.Steals, stealErr = probeCounter(ctx, "/proc/stat", stolenSeconds) })
	running.Go(func() { log.Reclaims, reclaimErr = probeCounter(ctx, "/proc/vmstat", reclaimedBytes) })
	if file != "" {
		running.Go(func() { log.Syncs, syncErr = probeSyncs(ctx, file) })
	}
	fmt.Println()
	_, err := io.Copy(io.Discard, os.Stdin)
	stop()
	running.Wait()
	if err := errors.Join(err, syncErr, stealErr, reclaimErr, json.NewEncoder(os.Stdout).Encode(log)); err != nil {
		fmt.Fprint(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func probeSleeps(ctx context.Context) (all []period) {
	for woken := time.Now(); ctx.Err() == nil; {
		time.Sleep(sleepInterval)
		late := periodSince(woken.Add(sleepInterval))
		all, woken = append(all, late), late.end()
	}
	return all
}

func probeSyncs(ctx context.Context, path string) (all []period, err error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	for block := make([]byte, 4096); ; {
		begin := time.Now()
		_, err := file.WriteAt(block, 0)
		if err := errors.Join(err, file.Sync()); err != nil {
			return nil, err
		}
		all = append(all, periodSince(begin))
		if pause(ctx, syncInterval); ctx.Err() != nil {
			return all, nil
		}
	}
}
