package conditions

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// A trial runs a plan on one system.
type trial struct {
	*system
	lineup    lineup
	plan      plan
	firstTerm uint64
	probes    []probe
}

// newTrial lays out the hosts and members, and starts nothing.
func newTrial(t *testing.T, l lineup, p plan, logDir string) *trial {
	config := testbed.Config{Plan: p.Plan, Cluster: cluster.Config{Program: l.programs[0]}, DNS: true, GracePeriod: gracePeriod, LogDir: logDir}
	if p.BulkMiB > 0 {
		config.MTU = hosts.LargeMTU
	}
	bed := newTestbed(t, config)
	for i, m := range bed.Members {
		m.Use(l.programs[i%len(l.programs)])
	}
	s := &system{t: t, bed: bed, conditions: conditions{Members: p.Members}, sizes: sizes{requestTimeout: probeTimeout}}
	return &trial{lineup: l, plan: p, system: s}
}

func (tr *trial) prepare() {
	tr.firstTerm = tr.bed.AssignRoles()
	slices.SortFunc(tr.bed.Members[1:], func(a, b *testbed.Member) int { return cmp.Compare(a.ID, b.ID) }) // IDs break ties between successors
	tr.probes = tr.newProbes()
}

// measure plays the plan under load, removes the faults when the last request has finished, and waits for the recovery.
func (tr *trial) measure() outcome {
	leadIn := tr.plan.leadIn()
	o := outcome{name: tr.lineup.name, firstTerm: tr.firstTerm, begin: time.Now().Add(leadIn), series: make([]series, len(tr.probes))}
	for _, m := range tr.bed.Members {
		o.members = append(o.members, m.Name)
	}

	var load sync.WaitGroup
	for i, p := range tr.probes {
		load.Go(func() {
			o.series[i] = series{p.name, p.run(tr.t.Context(), leadIn+measurement)[leadIn/probeInterval:]}
		})
	}
	// Between two requests, the members' Raft logs are equal, which makes the choice of a new leader repeatable.
	time.Sleep(warmUp + probeInterval/2)
	tr.bed.Play(tr.plan.Steps)
	tr.writeBulk()
	load.Wait()
	tr.bed.Heal()
	o.exited = tr.exited()
	o.lastTerm, o.recovery = tr.awaitServing()
	return o
}

// writeBulk overwrites a key until the plan's amount is written. If that takes until the last step, the run would prove nothing.
func (tr *trial) writeBulk() {
	const valueBytes = 512 * kib
	ctx, cancel := context.WithTimeout(tr.t.Context(), tr.plan.LastStart())
	defer cancel()
	client := tr.bed.Members[0].Client()
	for written := 0; written < tr.plan.BulkMiB*mib; written += valueBytes {
		if err := tr.put(ctx, client, "bulk", value(written/valueBytes, valueBytes)); err != nil {
			tr.t.Errorf("%s has accepted only %d MiB of the bulk writes: %v", tr.bed.Cluster.Program.Name, written/mib, err)
			return
		}
	}
}

// awaitServing starts the members that are not running, waits until all serve reads and writes, and returns the term.
func (tr *trial) awaitServing() (term uint64, err error) {
	ctx, cancel := context.WithTimeout(tr.t.Context(), recoveryTimeout)
	defer cancel()
	tr.all = nil // new connections have no retransmission backoff
	err = tr.startAll(ctx)
	for i := 0; i < tr.Members && err == nil; i++ {
		err = tr.await(ctx, "put on "+tr.name(i), func(ctx context.Context) error {
			response, err := tr.each[i].Put(ctx, "serving", "")
			if err == nil {
				term = response.Header.RaftTerm
			}
			return err
		})
	}
	return term, errors.Join(tr.exited(), err)
}
