package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// Heavy clients run in a child process, so that their garbage collection and scheduling do not delay the clients of the base load.
// The child is this program with a job in jobVariable. It prints a sample as JSON.

const jobVariable = "QUORUMKV_BENCH_JOB"

// heavyTimeout is how long a job may run beyond its duration.
const heavyTimeout = 2 * time.Minute

// Names of the figures of heavy clients.
const (
	heavyErrors = "heavy clients' errors"
	heavyTime   = "heavy clients' time"
)

// runHeavy runs a job in a child process and returns its figures.
func (t *turn) runHeavy(j job) (found sample) {
	j.Endpoints = t.s.cluster.Endpoints()
	self, err := os.Executable()
	if err != nil {
		t.h.Fatalf("find the program for the heavy clients: %v", err)
	}
	text, _ := json.Marshal(j) // strings and numbers always encode
	cmd := exec.CommandContext(t.ctx, self)
	cmd.Env, cmd.Stderr = append(os.Environ(), jobVariable+"="+string(text)), t.h.out
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &found)
	}
	if err != nil {
		t.h.Fatalf("%s on %s: heavy clients: %v", t.row, t.s.name, err)
	}
	return found
}

// runJobIfChild runs the job and exits if this process was started by runHeavy.
func runJobIfChild() {
	text := os.Getenv(jobVariable)
	if text == "" {
		return
	}
	if err := runJob(text); err != nil {
		fmt.Fprintf(os.Stderr, "    heavy clients: %v\n", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func runJob(text string) error {
	h := &heavyClients{}
	if err := json.Unmarshal([]byte(text), &h.job); err != nil {
		return err
	}
	for i := range h.Clients {
		client, err := cluster.NewClient(h.Endpoints[i%len(h.Endpoints)])
		if err != nil {
			return err
		}
		h.clients = append(h.clients, client) // closed by the exit of the process
	}
	ctx, cancel := context.WithTimeout(context.Background(), h.Duration+heavyTimeout)
	defer cancel()
	h.begin = time.Now()
	found, err := jobs[h.Kind](h, ctx)
	if err != nil {
		return err
	}
	found[heavyTime], found[heavyErrors] = time.Since(h.begin).Seconds(), float64(h.errors.Load())
	return json.NewEncoder(os.Stdout).Encode(found)
}

// heavyClients is the state of the child process.
type heavyClients struct {
	job
	clients []*clientv3.Client
	begin   time.Time
	errors  atomic.Int64
}

// each calls f for all clients concurrently, and returns the first error.
func (h *heavyClients) each(f func(i int, c *clientv3.Client) error) error {
	var running sync.WaitGroup
	var failed once
	for i, c := range h.clients {
		running.Go(func() { failed.set(f(i, c)) })
	}
	running.Wait()
	return failed.get()
}

// succeeded counts a failed request, prints the first one, and delays the retry.
func (h *heavyClients) succeeded(ctx context.Context, err error) bool {
	if err == nil {
		return true
	}
	if h.errors.Add(1) == 1 {
		fmt.Fprintf(os.Stderr, "    heavy clients: first error: %v\n", err)
	}
	pause(ctx, errorPause)
	return false
}

func (h *heavyClients) timeLeft() bool { return time.Since(h.begin) < h.Duration }
